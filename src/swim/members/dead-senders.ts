import type { Address, Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';

/** Members listened for; the one that died first gives way. */
const MAX_DEAD_SENDERS = 1_024;
/** Datagrams that were under way when a member died, or that announce its return, say nothing. */
const GRACE_MS = 3_000;
/** How often the same member is told of. */
const REPEAT_MS = 60_000;

interface DeadSender {
  readonly name: string;
  /** When it first spoke after its death. */
  since: Millis;
  reportedAt: Millis;
}

/**
 * Notices members that are held for dead and still send: they cannot hear us, or do not hear that they are accused. Kept only for
 * whoever explains our verdicts.
 */
export class DeadSenders {
  readonly #context: SwimContext;
  /** By address. */
  readonly #dead = new Map<string, DeadSender>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  /** A member is held for dead. */
  died(name: string, address: Address): void {
    if (this.#context.onFinding === undefined) return;
    const sender = { name, since: Number.NaN, reportedAt: Number.NEGATIVE_INFINITY };
    keepNewest(this.#dead, keyOf(address), sender, MAX_DEAD_SENDERS);
  }

  /** A datagram has come. */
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
    this.#context.onFinding?.({ type: 'speaks', node: sender.name });
  }
}

function keyOf({ ip, port }: Address): string {
  return `${ip} ${port}`;
}
