import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { Death } from '../findings.ts';
import { encodeDead, encodeSuspect } from '../messages/messages.ts';
import type { Sender } from '../sender.ts';
import { isReeve } from './versions.ts';

/** Gossip about a death or a leave stops after this many probe intervals. */
export const SPREAD_PROBES = 2;
/** A mass failure is one in which at least MANY_DEAD members, and at least DEAD_SHARE of all members, are dead. */
const MANY_DEAD = 3;
const DEAD_SHARE = 1 / 8;
/** A suspicion that timed out with fewer confirmations may be the result of this node's own bad link. */
const REQUIRED_CONFIRMATIONS = 2;

type Repeat = 'dead' | 'suspect';

/**
 * Repeats deaths to this node's successors during a mass failure (memberlist.md 4.10). Much of the gossip then goes to
 * dead members, so it misses some survivors, which would have to detect each death on their own.
 */
export class DeathRepeater {
  readonly #context: SwimContext;
  readonly #sender: Sender;
  /** The members that have died since the last repetition of each kind. */
  readonly #pending = { dead: new Set<string>(), suspect: new Set<string>() };

  constructor(context: SwimContext, sender: Sender) {
    this.#context = context;
    this.#sender = sender;
  }

  /**
   * Records a death. A well-founded death is soon repeated as a `dead` message. If no peer had confirmed a suspicion,
   * the death is also repeated as a suspicion after its gossip has stopped. Each successor then receives three
   * confirmations, which reduce its suspicion timeout to the minimum.
   */
  died(now: Millis, name: string, { proof, confirmations = 0 }: Death, wasConfirmed: boolean): void {
    const { config } = this.#context;
    if (!config.deaths.inquests) return;
    if (proof !== 'timeout' || confirmations >= REQUIRED_CONFIRMATIONS)
      this.#schedule('dead', name, now + config.gossipIntervalMs);
    if (!wasConfirmed) this.#schedule('suspect', name, now + SPREAD_PROBES * config.probeIntervalMs);
  }

  #schedule(kind: Repeat, name: string, at: Millis): void {
    const names = this.#pending[kind];
    if (names.size === 0) this.#context.deadlines.set(`repeat:${kind}`, at, () => this.#repeat(kind));
    names.add(name);
  }

  #repeat(kind: Repeat): void {
    const { config, members, rings } = this.#context;
    const names = [...this.#pending[kind]];
    this.#pending[kind].clear();
    if (members.counts.dead < Math.max(MANY_DEAD, DEAD_SHARE * members.size)) return;
    const encode = kind === 'dead' ? encodeDead : encodeSuspect;
    const claims = names.flatMap((node) => {
      const member = members.get(node);
      return member?.status === 'dead'
        ? [encode({ node, incarnation: member.incarnation, from: config.name })]
        : [];
    });
    for (const name of rings.successors) {
      const peer = members.get(name);
      if (peer === undefined) continue;
      // A Serf agent never verifies a `dead` message, and a suspect may be on the other side of a partition.
      if (kind === 'suspect' || (peer.status === 'alive' && isReeve(peer.facts.vsn)))
        this.#sender.sendAll(peer.facts.address, claims);
    }
  }
}
