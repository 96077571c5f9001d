import type { Address } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { encodeSuspect } from '../messages/messages.ts';
import type { FailureClaim } from './claims.ts';
import { isLater } from './incarnation.ts';
import type { Moves } from './moves.ts';

const MAX_CONFIRMED = 4_096;

/**
 * Replies to an outdated suspicion. A suspicion is outdated if the suspicion's sender has missed later gossip about the
 * suspected member. If the member has already refuted the suspicion, the reply is the member's `alive` message. If this
 * node knows that the member is dead, the reply confirms the suspicion. The confirmation shortens the sender's timeout.
 * The sender needs this reply because nodes that know of the death no longer gossip confirmations.
 */
export class LateSuspicionReplies {
  readonly #context: SwimContext;
  readonly #confirmed = new Set<string>();
  readonly #moves: Moves;

  constructor(context: SwimContext, moves: Moves) {
    this.#moves = moves;
    this.#context = context;
  }

  /**
   * Returns the reply to send, if any. `sender` is the peer that delivered the suspicion. Another node may have raised
   * the suspicion.
   */
  to(sender: Address, { name, incarnation, from }: FailureClaim): Uint8Array | undefined {
    const { config, members } = this.#context;
    const known = members.get(name);
    if (!config.deaths.asksBack || known === undefined) return undefined;
    if (name === config.name || known.status === 'alive') {
      if (!isLater(known.incarnation, incarnation)) return undefined;
      return this.#moves.encode(known);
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
