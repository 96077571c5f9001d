import type { Address, Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';
import { isLive } from './table.ts';

/**
 * The maximum number of dead members that are tracked. If the limit is exceeded, the member that died first is evicted.
 */
const MAX_DEAD_SENDERS = 1_024;
/**
 * How long a dead member must keep sending datagrams before the member is reported. The first datagrams may have been
 * delayed, or may announce that the member is back.
 */
const GRACE_MS = 3_000;
/** The minimum interval between two reports about the same member. */
const REPEAT_MS = 60_000;

interface DeadSender {
  readonly name: string;
  /** The time when the member's first datagram arrived after the member had been declared dead. */
  since: Millis;
  reportedAt: Millis;
}

/**
 * Detects members that are considered dead but still send datagrams. Such a member is running, but it does not receive
 * this node's packets, or it has not received the suspicion. The result is used only to explain failures.
 */
export class DeadSenders {
  readonly #context: SwimContext;
  /** Dead members, keyed by IP address and port. */
  readonly #dead = new Map<string, DeadSender>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  died(name: string, address: Address): void {
    if (this.#context.onFinding === undefined) return;
    const sender = { name, since: Number.NaN, reportedAt: Number.NEGATIVE_INFINITY };
    keepNewest(this.#dead, keyOf(address), sender, MAX_DEAD_SENDERS);
  }

  received(now: Millis, from: Address): void {
    if (this.#dead.size === 0) return;
    const key = keyOf(from);
    const sender = this.#dead.get(key);
    if (sender === undefined) return;
    if (this.#context.members.get(sender.name)?.status !== 'dead') {
      this.#dead.delete(key);
      return;
    }
    if (Number.isNaN(sender.since)) sender.since = now;
    if (now - sender.since < GRACE_MS || now - sender.reportedAt < REPEAT_MS) return;
    sender.reportedAt = now;
    // A host that was renamed sends from the address of its dead name.
    for (const member of this.#context.members.values()) {
      if (isLive(member) && keyOf(member.facts.address) === key) return;
    }
    this.#context.onFinding?.({ type: 'speaks', node: sender.name });
  }
}

function keyOf({ ip, port }: Address): string {
  return `${ip} ${port}`;
}
