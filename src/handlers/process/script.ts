import type { Readable, Writable } from 'node:stream';
import { NO_BYTES } from '../../base/bytes.ts';
import { type GroupTermination, terminateGroup } from '../../system/groups.ts';
import { leaveOutputs, OUTPUT_GRACE_MS, OutputTail } from '../../system/outputs.ts';
import type { ProgramExit } from '../../system/programs.ts';
import { startTimer, type Timer, within } from '../../system/timers.ts';
import type { Channels, StartedProgram } from './channels.ts';
import { launchFailure, type SpawnSpec } from './spawn-spec.ts';

/** Bytes of output kept, the last ones: an answer to a query is at most a packet (agent.md 14.2). */
export const MAX_OUTPUT_BYTES = 8192;
const SLOW_MS = 1_000;
/** Node.js reports the exit of a process a moment after it is gone. */
const EXIT_WAIT_MS = 1_000;

export interface ScriptResult {
  readonly exit: ProgramExit;
  /** What ended the wait: the script itself, its timeout, or the stopping agent. */
  readonly why: 'finished' | 'timeout' | 'stopped';
  /** The last bytes of stdout; where both outputs share a stream, of both in order of arrival. */
  readonly output: Uint8Array;
  readonly outputBytes: number;
  /** The last bytes of stderr, where it has a stream of its own. */
  readonly errors: Uint8Array;
  /** It exited, and something it left running has the output open. */
  readonly outputHeld: boolean;
  readonly tookMs: number;
}

export interface ScriptOptions {
  readonly channels: Channels;
  readonly launch: SpawnSpec;
  /** Milliseconds; 0 means no timeout. */
  readonly timeoutMs: number;
  readonly termGraceMs: number;
  /** Called once when the run exceeds a second. */
  readonly onSlow?: (() => void) | undefined;
  /** Gets stdout as it comes; the bytes are only borrowed. */
  readonly onOutput?: (bytes: Uint8Array) => void;
}

/**
 * One run of a script in a process group of its own. It is over when the script has exited and its output is closed, or
 * has been waited for a little longer: Serf waits for whatever a script left running. The group is signalled only when the
 * timeout or the stopping agent ends a script that still runs: what it left running after its own exit is left alone.
 */
export class ScriptProcess {
  readonly done: Promise<ScriptResult>;
  readonly #options: ScriptOptions;
  readonly #startedAt = performance.now();
  /** One for each output stream. */
  #tails: readonly OutputTail[] = [];
  readonly #timers: Timer[] = [];
  #settle: (result: ScriptResult) => void = () => {};
  #program: StartedProgram | undefined;
  #exit: ProgramExit | undefined;
  /** Outputs that have not ended, and whether all others were read whole. */
  #unclosed = 0;
  #isWhole = true;
  #why: ScriptResult['why'] = 'finished';
  #settled = false;
  #ending: GroupTermination | undefined;

  constructor(options: ScriptOptions) {
    this.#options = options;
    this.done = new Promise((resolve) => {
      this.#settle = resolve;
    });
    try {
      this.#program = options.channels.spawn(options.launch);
      this.#watch(this.#program);
    } catch (error) {
      this.#exit = { type: 'error', message: launchFailure(options.launch, error) };
      this.#finish();
    }
  }

  /** Its standard input, where that stays open; closed when it exits. */
  get input(): Writable | undefined {
    return this.#program?.input;
  }

  /**
   * Ends the script with TERM and, after the grace, KILL; `done` follows within the grace and a second. A script that
   * is being ended already gets no more than this grace.
   */
  stop(graceMs: number): void {
    this.#end('stopped', graceMs);
  }

  #watch({ outputs, exited, input }: StartedProgram): void {
    const { onOutput, onSlow, timeoutMs, termGraceMs } = this.#options;
    this.#tails = outputs.map((output, i) => this.#follow(output, i === 0 ? onOutput : undefined));
    // A script may end without reading its input; its exit says how it went.
    input?.on('error', () => {});
    void exited.then((exit) => {
      this.#exit ??= exit;
      input?.destroy();
      this.#finishIfOver();
    });
    if (timeoutMs > 0) this.#timers.push(startTimer(() => this.#end('timeout', termGraceMs), timeoutMs));
    if (onSlow !== undefined) this.#timers.push(startTimer(onSlow, SLOW_MS));
  }

  #follow(output: Readable, onOutput?: (bytes: Uint8Array) => void): OutputTail {
    const tail = new OutputTail(MAX_OUTPUT_BYTES);
    this.#unclosed += 1;
    output.on('data', (bytes: Uint8Array) => {
      tail.push(bytes);
      onOutput?.(bytes);
    });
    output.on('error', () => {});
    output.once('close', () => {
      this.#unclosed -= 1;
      if (!output.readableEnded) this.#isWhole = false;
      this.#finishIfOver();
    });
    return tail;
  }

  #finishIfOver(): void {
    if (this.#settled || this.#why !== 'finished' || this.#exit === undefined) return;
    if (this.#unclosed === 0) this.#finish();
    else this.#timers.push(startTimer(() => this.#finish(), OUTPUT_GRACE_MS));
  }

  #end(why: 'timeout' | 'stopped', graceMs: number): void {
    if (this.#settled) return;
    if (this.#ending !== undefined) {
      this.#ending.shortenGrace(graceMs);
      return;
    }
    const program = this.#program;
    const group = this.#exit === undefined ? program?.group : undefined;
    if (program === undefined || group === undefined) {
      this.#finish();
      return;
    }
    this.#why = why;
    this.#ending = terminateGroup(group, graceMs);
    void this.#ending.gone.then(() => within(EXIT_WAIT_MS, program.exited)).then(() => this.#finish());
  }

  #finish(): void {
    if (this.#settled) return;
    this.#settled = true;
    for (const timer of this.#timers) clearTimeout(timer);
    const outputHeld = this.#why === 'finished' && this.#unclosed > 0;
    const outputs = this.#program?.outputs ?? [];
    if (outputHeld) leaveOutputs(outputs);
    else for (const output of outputs) output.destroy();
    const [out, errors] = this.#tails;
    this.#options.channels.release(this.#isWhole && this.#unclosed === 0);
    this.#settle({
      exit: this.#exit ?? { type: 'error', message: 'not ended by SIGKILL' },
      why: this.#why,
      output: out?.bytes() ?? NO_BYTES,
      outputBytes: out?.total ?? 0,
      errors: errors?.bytes() ?? NO_BYTES,
      outputHeld,
      tookMs: performance.now() - this.#startedAt,
    });
  }
}
