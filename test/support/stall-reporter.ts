import { readFileSync } from 'node:fs';
import type { Reporter, TestModule, TestSpecification } from 'vitest/node';
import { tryOr } from '../../src/base/try-or.ts';

/** By project. Each is longer than any timeout of a test or hook in that project. */
const MAX_SILENCE_S: Record<string, number> = {
  fast: 300,
  mocking: 300,
  heavy: 300,
  smoke: 300,
  waiting: 1_000,
  live: 1_000,
};
const MAX_OTHER_SILENCE_S = 1_900;
const MAX_NAMED_FILES = 20;

/** Ends a run in which no test finishes. `testTimeout` covers neither an endless loop nor a worker that hangs in an import. */
export class StallReporter implements Reporter {
  readonly #end: (message: string) => void;
  /** The unfinished files, each with whether a worker has started it. */
  readonly #unfinished = new Map<string, boolean>();
  #silentS = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(end = endRun) {
    this.#end = end;
  }

  onTestRunStart(files: readonly TestSpecification[]): void {
    for (const { moduleId } of files) this.#unfinished.set(moduleId, false);
    const limitS = Math.max(
      0,
      ...files.map(({ project }) => MAX_SILENCE_S[project.name] ?? MAX_OTHER_SILENCE_S),
    );
    this.#silentS = 0;
    // Ticks are counted instead of time, because a suspend of any length adds only one.
    this.#timer = setInterval(() => {
      this.#silentS += 1;
      if (this.#silentS === limitS)
        this.#end(`No test has finished for ${limitS} s. Unfinished files:\n${this.#names()}`);
    }, 1_000).unref();
  }

  onTestModuleQueued({ moduleId }: TestModule): void {
    this.#unfinished.set(moduleId, true);
  }

  onTestCaseResult(): void {
    this.#silentS = 0;
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    this.#unfinished.delete(moduleId);
    this.#silentS = 0;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
  }

  #names(): string {
    const lines = [...this.#unfinished]
      .sort(([, a], [, b]) => Number(b) - Number(a))
      .map(([file, isStarted]) => `  ${file}${isStarted ? '' : ' (not started)'}\n`);
    const more = lines.length - MAX_NAMED_FILES;
    return lines.slice(0, MAX_NAMED_FILES).join('') + (more > 0 ? `  and ${more} more\n` : '');
  }
}

function endRun(message: string): void {
  process.stderr.write(message);
  // A stalled worker outlives both `process.exit` and vitest's own shutdown. Only Linux lists the children.
  const pids = tryOr(() => readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8'), '');
  for (const pid of pids.match(/\d+/g) ?? []) tryOr(() => process.kill(Number(pid), 'SIGKILL'), false);
  process.exit(1);
}
