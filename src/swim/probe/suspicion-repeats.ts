import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';
import type { SwimMember } from '../delegate.ts';
import { MAX_NAME_LENGTH } from '../members/admission.ts';
import type { AliveClaim, FailureClaim } from '../members/claims.ts';
import { isLater, laterOf } from '../members/incarnation.ts';
import { isReeve } from '../members/versions.ts';
import { encodeSuspect } from '../messages/messages.ts';
import type { Sender } from '../sender.ts';
import type { SuspectPings } from './suspect-pings.ts';

/** The average number of partitioned nodes that notify the same member. */
const NOTIFIERS = 5;
/** Gossip about a death stops after this many probe intervals. */
const SPREAD_PROBES = 2;
/** With this many deaths, and this share of all members, gossip loses enough messages to miss a live member. */
const MANY_DEAD = 3;
const DEAD_SHARE = 1 / 8;
/** Beyond this limit, the least recently reported leave is evicted. */
const MAX_LEAVES = 1_024;
/** The number of members that would notify a member of its old leave, if all ran reeve and knew of the leave. */
const LEAVE_NOTIFIERS = 32;

interface Leave {
  readonly incarnation: number;
  /** The deadline for the returned member to refute this leave. */
  refutedBy: Millis;
}

/**
 * Repeats the news of a death or leave that the member or its peers may have missed. It is always sent as a suspicion,
 * so that a live member has time to refute it (memberlist.md 4.10).
 */
export class SuspicionRepeater {
  readonly #context: SwimContext;
  readonly #suspectPings: SuspectPings;
  readonly #sender: Sender;
  /** Members that have died suddenly since the successors were last notified. */
  readonly #sudden = new Set<string>();
  /** Leaves by member name. They are kept after the member's record is purged. */
  readonly #leaves = new Map<string, Leave>();
  /** When all dead members were last notified. */
  #notifiedAt = Number.NEGATIVE_INFINITY;

  constructor(context: SwimContext, suspectPings: SuspectPings, sender: Sender) {
    this.#context = context;
    this.#suspectPings = suspectPings;
    this.#sender = sender;
  }

  /**
   * Notifies a member that this node considers it gone. A restarted member counts its incarnations from 1. If it joined
   * through a node that never knew it, it has no other way to learn that its peers ignore its claims as stale.
   */
  notify(now: Millis, { facts, incarnation }: Pick<SwimMember, 'facts' | 'incarnation'>): void {
    const { config } = this.#context;
    if (!config.deaths.asksBack || facts.name === config.name) return;
    this.#suspectPings.ask(now, facts, { name: facts.name, incarnation, from: config.name }, () => undefined);
  }

  /** Records a leave, even for an unknown member. */
  left({ name, incarnation }: FailureClaim): void {
    const { config } = this.#context;
    if (!config.deaths.asksBack || name === config.name || name.length > MAX_NAME_LENGTH) return;
    const last = laterOf(incarnation, this.#leaves.get(name)?.incarnation ?? incarnation);
    const leave = { incarnation: last, refutedBy: Number.NEGATIVE_INFINITY };
    keepNewest(this.#leaves, name, leave, MAX_LEAVES);
  }

  /**
   * Called when a member joins. Serf 0.9.4 never forgets a leave: unless the member's incarnation exceeds it, such an
   * agent ignores the member, and its next push/pull makes the member fail cluster-wide. The member is therefore
   * notified of that leave first.
   */
  joined(now: Millis, { facts, incarnation }: AliveClaim): void {
    const { config, members, random } = this.#context;
    const leave = this.#leaves.get(facts.name);
    if (leave === undefined || isLater(incarnation, leave.incarnation)) return;
    const isSerf = ({ facts: { name, vsn } }: SwimMember): boolean =>
      name !== facts.name && name !== config.name && !isReeve(vsn);
    if (random.float() * members.liveCount >= LEAVE_NOTIFIERS || ![...members.values()].some(isSerf)) return;
    leave.refutedBy = now + SPREAD_PROBES * config.probeIntervalMs;
    this.notify(now, { facts, incarnation: leave.incarnation });
  }

  /** True if the refutation of an old leave is still expected. A Serf agent sends it only in its next gossip rounds. */
  isBeingRefuted(now: Millis, { name, incarnation }: FailureClaim): boolean {
    const leave = this.#leaves.get(name);
    return leave !== undefined && now < leave.refutedBy && !isLater(incarnation, leave.incarnation);
  }

  /**
   * A dead member has returned while this node is partitioned, so the other dead members are probably alive too. A few
   * nodes notify each of them, so that they refute now instead of at the next reconnect.
   */
  notifyDeadMembers(now: Millis, except: string): void {
    const { config, members, random } = this.#context;
    if (now < this.#notifiedAt + config.probeIntervalMs) return;
    this.#notifiedAt = now;
    for (const member of members.values()) {
      if (member.status !== 'dead' || member.facts.name === except) continue;
      if (random.float() * members.liveCount < NOTIFIERS) this.notify(now, member);
    }
  }

  /**
   * Called for a death that preceded the confirmation of its suspicion, and so spread in one wave of gossip instead of
   * four. After many deaths, much of that wave goes to dead members, and a missed node would have to detect the death
   * alone. The suspicion is therefore repeated to this node's successors.
   */
  diedSuddenly(now: Millis, name: string): void {
    const { config, deadlines } = this.#context;
    if (!config.deaths.inquests) return;
    if (this.#sudden.size === 0)
      deadlines.set('reminders', now + SPREAD_PROBES * config.probeIntervalMs, () =>
        this.#notifySuccessors(),
      );
    this.#sudden.add(name);
  }

  /** Each member is the successor of three others, which gives enough confirmations for the minimum suspicion timeout. */
  #notifySuccessors(): void {
    const { config, members, rings } = this.#context;
    const names = [...this.#sudden];
    this.#sudden.clear();
    if (members.counts.dead < Math.max(MANY_DEAD, DEAD_SHARE * members.size)) return;
    const suspicions = names.flatMap((node) => {
      const member = members.get(node);
      if (member?.status !== 'dead') return [];
      return [encodeSuspect({ node, incarnation: member.incarnation, from: config.name })];
    });
    for (const name of rings.successors) {
      const successor = members.get(name);
      if (successor !== undefined) this.#sender.sendAll(successor.facts.address, suspicions);
    }
  }
}
