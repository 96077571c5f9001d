import type { Millis } from '../../../src/base/machine.ts';
import type { Agent } from './agent.ts';
import type { FaultName } from './faults.ts';
import type { Host } from './host.ts';

/** A host's clock may be this much faster than the true time. */
const MAX_CLOCK_RATE = 1.02;

interface Value {
  /** Undefined if the key is absent. */
  readonly text: string | undefined;
  /** The earliest true time at which the value may expire. */
  endsAt: Millis;
}

interface Row {
  /** The last value is the one in the agent's memory. */
  readonly values: Value[];
  /** A crash may bring back the value at this index, or any later one. */
  savedIndex: number;
}

const ABSENT: Value = { text: undefined, endsAt: Number.POSITIVE_INFINITY };

/**
 * Records the changes that operators make to one host's local state, and checks the agent's state against them:
 * - `saved-survives`: a change that was reported as saved survives a crash.
 * - `restart-keeps`: every change survives `reeve restart`.
 * - `only-commanded`: a running agent changes nothing by itself, except that values expire, and never early.
 */
export class Ledger {
  readonly #host: Host;
  readonly #read: (agent: Agent) => ReadonlyMap<string, string>;
  readonly #rows = new Map<string, Row>();
  #agent: Agent | undefined;
  #hasWallStepped = false;

  constructor(host: Host, read: (agent: Agent) => ReadonlyMap<string, string>) {
    this.#host = host;
    this.#read = read;
  }

  get hasWallStepped(): boolean {
    return this.#hasWallStepped;
  }

  /** The values that remain when all others have expired. */
  get lasting(): ReadonlyMap<string, string> {
    const last = [...this.#rows].map(([key, { values }]) => [key, values.at(-1) as Value] as const);
    return new Map(
      last.flatMap(([key, { text, endsAt }]) =>
        text === undefined || Number.isFinite(endsAt) ? [] : [[key, text]],
      ),
    );
  }

  get(key: string): string | undefined {
    return this.#rows.get(key)?.values.at(-1)?.text;
  }

  /** Records a command. Call the result if the reply reports no problem with the disk. `forMs` is 0 for no limit. */
  change(key: string, text: string | undefined, forMs: Millis = 0): () => void {
    this.audit();
    const row = this.#rows.get(key) ?? { values: [ABSENT], savedIndex: 0 };
    this.#rows.set(key, row);
    // A command that changes nothing, such as a renewal, does not wait for the disk.
    const isChange = text !== this.get(key);
    const endsAt = forMs > 0 ? this.#host.stage.world.now + forMs / MAX_CLOCK_RATE - 1 : ABSENT.endsAt;
    const index = row.values.push({ text, endsAt }) - 1;
    return () => {
      if (isChange) row.savedIndex = Math.max(row.savedIndex, index);
    };
  }

  onFault(fault: FaultName): void {
    if (fault === 'wall clock step') this.#hasWallStepped = true;
    for (const row of this.#rows.values()) {
      if (fault === 'restored backup') row.savedIndex = 0;
      if (fault === 'lost state directory') row.savedIndex = row.values.push(ABSENT) - 1;
    }
  }

  onStart(agent: Agent): void {
    this.#agent = agent;
    // Only the wall clock tells a new process how much time is left.
    for (const { values } of this.#hasWallStepped ? this.#rows.values() : [])
      for (const value of values) if (Number.isFinite(value.endsAt)) value.endsAt = 0;
    if (agent.features.host.stores.isRestarted)
      this.#compare('restart-keeps', ({ values }) => values.slice(-1));
    else this.#compare('saved-survives', ({ values, savedIndex }) => values.slice(savedIndex));
  }

  audit(): void {
    this.#compare('only-commanded', ({ values }) => values.slice(-1));
  }

  #compare(check: string, candidatesOf: (row: Row) => readonly Value[]): void {
    const { stage, name } = this.#host;
    if (this.#agent === undefined || this.#agent.process.hasEnded) return;
    const state = this.#read(this.#agent);
    for (const [key, row] of this.#rows) {
      const text = state.get(key);
      const candidates = candidatesOf(row);
      const [match] = candidates.filter((one) => one.text === text).sort((a, b) => a.endsAt - b.endsAt);
      const mayHaveExpired = text === undefined && candidates.some(({ endsAt }) => endsAt <= stage.world.now);
      const value = match ?? (mayHaveExpired ? ABSENT : undefined);
      if (value === undefined) {
        const expected = candidates.map((one) => one.text ?? 'absent').join(' or ');
        stage.fail(check, `'${key}' is ${text ?? 'absent'} on ${name}, but should be ${expected}`);
      } else if (value !== row.values.at(-1)) row.values.push(value);
    }
  }
}

/** Returns true if a reply has no note about an unsaved change. */
export function isSaved({ notes }: { readonly notes: readonly string[] }): boolean {
  return !notes.some((note) => /not saved yet|no 'state_dir'/.test(note));
}

/** Runs a command. A lost connection is not an error, and neither is a refusal whose code matches `refusals`. */
export function attempt<T>(reply: Promise<T>, then: (reply: T) => void = () => {}, refusals?: RegExp): void {
  reply.then(then, (error: { code?: string }) => {
    if (error.code !== 'ERR_SHUTDOWN' && refusals?.test(error.code ?? '') !== true) throw error;
  });
}
