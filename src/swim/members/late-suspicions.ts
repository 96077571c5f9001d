import type { Address } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { encodeAlive, encodeSuspect } from '../messages/messages.ts';
import type { FailureClaim } from './claims.ts';
import { isLater } from './incarnation.ts';

/** Accusations that were confirmed, and are remembered. */
const MAX_CONFIRMED = 4_096;

/**
 * What somebody has to know who suspects a member later than others: gossip has not brought it there. If the member has refuted
 * it, that is the answer. If it is dead here, our own suspicion shortens the accuser's, where nobody else would confirm it.
 */
export class LateSuspicionReplies {
  readonly #context: SwimContext;
  readonly #confirmed = new Set<string>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  /** The answer for `sender`, who may only pass on what another has said. */
  to(sender: Address, { name, incarnation, from }: FailureClaim): Uint8Array | undefined {
    const { config, members } = this.#context;
    const known = members.get(name);
    if (!config.deaths.asksBack || known === undefined) return undefined;
    if (name === config.name || known.status === 'alive') {
      if (!isLater(known.incarnation, incarnation)) return undefined;
      return encodeAlive({ ...known.facts, node: name, incarnation: known.incarnation });
    }
    if (known.status !== 'dead' || members.get(from) === undefined) return undefined;
    // Once to each: a sender that has come to know of the death would confirm our answer, and we its answer, for ever.
    const claim = `${sender.ip} ${sender.port} ${incarnation} ${name}`;
    if (this.#confirmed.has(claim)) return undefined;
    if (this.#confirmed.size >= MAX_CONFIRMED) this.#confirmed.clear();
    this.#confirmed.add(claim);
    return encodeSuspect({ incarnation, node: name, from: config.name });
  }
}
