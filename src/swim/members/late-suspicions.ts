import type { Address } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { encodeAlive, encodeSuspect } from '../messages/messages.ts';
import type { FailureClaim } from './claims.ts';
import { isLater } from './incarnation.ts';

const MAX_CONFIRMED = 4_096;

/**
 * Replies to a node whose suspicion is out of date because gossip missed it. If the member has refuted the suspicion,
 * the reply is the refutation. If the member is dead here, the reply is a confirmation, which shortens a suspicion that
 * no other node would confirm.
 */
export class LateSuspicionReplies {
  readonly #context: SwimContext;
  readonly #confirmed = new Set<string>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  /** Returns the reply for `sender`, which may only be forwarding another node's claim. */
  to(sender: Address, { name, incarnation, from }: FailureClaim): Uint8Array | undefined {
    const { config, members } = this.#context;
    const known = members.get(name);
    if (!config.deaths.asksBack || known === undefined) return undefined;
    if (name === config.name || known.status === 'alive') {
      if (!isLater(known.incarnation, incarnation)) return undefined;
      return encodeAlive({ ...known.facts, node: name, incarnation: known.incarnation });
    }
    if (known.status !== 'dead' || members.get(from) === undefined) return undefined;
    // Reply once per sender. Two nodes that both know of the death would otherwise confirm each other indefinitely.
    const claim = `${sender.ip} ${sender.port} ${incarnation} ${name}`;
    if (this.#confirmed.has(claim)) return undefined;
    if (this.#confirmed.size >= MAX_CONFIRMED) this.#confirmed.clear();
    this.#confirmed.add(claim);
    return encodeSuspect({ incarnation, node: name, from: config.name });
  }
}
