import type { Millis } from '../../base/machine.ts';
import { EPHEMERAL_TIMEOUT_MS, isEphemeral, mayRemoveEphemeral } from '../../events/ephemeral.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMember, SerfMemberView } from './table.ts';

/** When a partition heals, members return one by one. The removal waits this long for the rest of them. */
const RECOVERY_MS: Millis = 30_000;
/** Each removal reads the whole member list, so hosts that are due within this time are removed together. */
const BATCH_MS: Millis = 1_000;

/** Removes absent ephemeral hosts from this node's member list. Every member decides alone, and gossips nothing. */
export class EphemeralReaper {
  readonly #context: SerfContext;
  readonly #members: SerfMemberView;
  readonly #remove: (now: Millis, name: string) => void;
  #notBefore: Millis = Number.NEGATIVE_INFINITY;

  constructor(context: SerfContext, members: SerfMemberView, remove: (now: Millis, name: string) => void) {
    this.#context = context;
    this.#members = members;
    this.#remove = remove;
  }

  /** Removes the hosts that are due, and schedules the next removal. Call this method periodically. */
  reap(now: Millis): void {
    const absent = [...this.#members.failed, ...this.#members.left].filter(isEphemeral);
    const dueAt = ({ leaveTime = now }: SerfMember): Millis => leaveTime + EPHEMERAL_TIMEOUT_MS;
    if (absent.some((member) => dueAt(member) <= now) && !mayRemoveEphemeral([...this.#members.values()]))
      this.#notBefore = now + RECOVERY_MS;
    if (now < this.#notBefore) return;
    let next = Number.POSITIVE_INFINITY;
    for (const member of absent) {
      if (dueAt(member) <= now) this.#remove(now, member.name);
      else next = Math.min(next, dueAt(member));
    }
    if (Number.isFinite(next))
      this.#context.deadlines.set('reap-ephemeral', next + BATCH_MS, (due) => this.reap(due));
  }
}
