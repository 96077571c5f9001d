import { statSync } from 'node:fs';
import { tryOr } from '../../../base/try-or.ts';
import { readFile } from '../../../system/files/files.ts';
import type { ReloadResult } from '../core/reload-state.ts';
import { identityOf } from '../file/target.ts';
import { fillArguments, type RendererSpec } from '../spec.ts';

const MAX_SCRIPT_BYTES = 1024 * 1024;

/** The renderers of this process whose files are written, and wait for a reload. */
const waiting = new Set<SharedReload>();

/** One renderer's place among those with an identical reload command. One run of the command serves them all. */
export class SharedReload {
  #command = '';
  #path = '';
  #isRunning = false;
  #served: { readonly version: string; readonly result: ReloadResult } | undefined;

  /** Call this after the file has been written. */
  join(spec: RendererSpec, path: string): void {
    const command = commandOf(spec, path);
    if (command !== this.#command) this.#served = undefined;
    [this.#command, this.#path] = [command, path];
    waiting.add(this);
  }

  leave(): void {
    waiting.delete(this);
    this.#served = undefined;
  }

  /** The result of the first successful command that began after the file's current version was written. */
  get result(): ReloadResult | undefined {
    return this.#served && this.#served.version === this.#version() ? this.#served.result : undefined;
  }

  /** True while another renderer runs the command. Its load may not have begun yet. */
  get isTaken(): boolean {
    return this.#peers().some((peer) => peer.#isRunning);
  }

  /** @param command resolves with undefined if it has failed, in which case each renderer runs its own */
  async run(command: () => Promise<ReloadResult | undefined>): Promise<ReloadResult | undefined> {
    const covered = this.#peers()
      .filter((peer) => peer.result === undefined)
      .map((peer) => ({ peer, version: peer.#version() }));
    this.#isRunning = true;
    const result = await command().finally(() => {
      this.#isRunning = false;
    });
    for (const { peer, version } of covered) {
      // A wrapper that has avoided the reload has applied only this file.
      if (result && waiting.has(peer) && (result.type === 'sent' || peer.#path === this.#path))
        peer.#served = { version, result };
    }
    return result;
  }

  #peers(): SharedReload[] {
    return [...waiting].filter((peer) => peer !== this && peer.#command === this.#command);
  }

  #version(): string {
    return tryOr(() => identityOf(statSync(this.#path)), '');
  }
}

function commandOf({ commands, name }: RendererSpec, target: string): string {
  const argv = fillArguments(commands.reload ?? [], { name, target, staged: target });
  return JSON.stringify(argv.map((word) => (word.endsWith('.sh') ? scriptOf(word, target) : word)));
}

/** Everything that determines what a script does. */
function scriptOf(path: string, target: string): object {
  const text = tryOr(() => readFile(path, MAX_SCRIPT_BYTES)?.bytes.toString('latin1'), undefined);
  // A script that reads variables such as `REEVE_TARGET` does different work for each file, despite identical arguments.
  if (text === undefined || text.includes('REEVE_')) return { path, target };
  // Each recipe installs its own copy of a script. Copies are equivalent unless they read their own name.
  return /\$\{?0|BASH_SOURCE/.test(text) ? { path } : { text };
}
