import type { MissingReason } from '../../../api/settings.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Copy, Entry } from './copy.ts';
import type { ExchangeResult } from './exchanges.ts';

/** An `unsaved` member has the write only in memory. */
type State = 'confirmed' | 'unsaved' | MissingReason;

/** The state of one write on each member that was asked to confirm the write, including the writer. */
export type Confirmations = ReadonlyMap<string, State>;

/** Collects the members' answers for one write. */
export class Confirmation {
  readonly deadline: Millis;
  readonly #entry: Entry;
  readonly #states: Map<string, State>;
  readonly #pending: Set<string>;

  constructor(entry: Entry, members: readonly string[], deadline: Millis) {
    this.deadline = deadline;
    this.#entry = entry;
    this.#states = new Map(members.map((member) => [member, 'unconfirmed']));
    this.#pending = new Set(members);
  }

  /** The members that have not answered yet, or that have not saved the write. */
  get pending(): ReadonlySet<string> {
    return this.#pending;
  }

  /** @param own this member's copy after the exchange */
  exchanged(member: string, result: ExchangeResult, own: Copy): void {
    if (result === 'failed') return;
    if (result === 'unsupported') this.settle(member, result);
    else if (result.copy.hasSeen(this.#entry)) {
      const state = this.#stateIn(result.copy);
      const isSaved = (result.savedSeq ?? Infinity) >= this.#entry.seq;
      // A request from before this process's first write did not ask about the write.
      if (state !== 'superseded' && result.writer !== this.#entry.writer) return;
      if (state === 'superseded' || isSaved) this.settle(member, state);
      else if (this.#pending.has(member)) this.#states.set(member, 'unsaved');
    }
    // If this member has discarded its copy, the peer will never see the write.
    else if (!own.hasSeen(this.#entry)) this.settle(member, this.#stateIn(result.copy));
  }

  settle(member: string, state: State): void {
    if (this.#pending.delete(member)) this.#states.set(member, state);
  }

  result(self: string, own: Copy): Confirmations {
    return new Map(this.#states).set(self, this.#stateIn(own));
  }

  /** A later write of the same value also counts as a confirmation. */
  #stateIn(copy: Copy): 'confirmed' | 'superseded' {
    const { key, value } = this.#entry;
    return copy.entries.get(key)?.value === value ? 'confirmed' : 'superseded';
  }
}
