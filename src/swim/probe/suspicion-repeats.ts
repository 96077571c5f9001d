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

/** How many of those that were cut off tell the same member, on average. */
const NOTIFIERS = 5;
/** After so many probe intervals the gossip about a death has run out. */
const SPREAD_PROBES = 2;
/** With so many dead, and such a share of all members, gossip loses enough to miss somebody. */
const MANY_DEAD = 3;
const DEAD_SHARE = 1 / 8;
/** Leaves that are remembered; the one that was told of longest ago gives way. */
const MAX_LEAVES = 1_024;
/** So many members would tell one of its old leave, if all were ours and knew of it. */
const LEAVE_NOTIFIERS = 32;

interface Leave {
  readonly incarnation: number;
  /** The member is back, and has until then to refute it. */
  refutedBy: Millis;
}

/**
 * Says again that a member is gone, where somebody may have missed it: the member itself, which may well live, or others.
 * A reminder is always a suspicion, so that a member that lives has time to object (memberlist.md 4.10).
 */
export class SuspicionRepeater {
  readonly #context: SwimContext;
  readonly #suspectPings: SuspectPings;
  readonly #sender: Sender;
  /** Members that have died suddenly since the last reminder. */
  readonly #sudden = new Set<string>();
  /** By name. They outlast the records of the table. */
  readonly #leaves = new Map<string, Leave>();
  /** When all of the dead were told last. */
  #notifiedAt = Number.NEGATIVE_INFINITY;

  constructor(context: SwimContext, suspectPings: SuspectPings, sender: Sender) {
    this.#context = context;
    this.#suspectPings = suspectPings;
    this.#sender = sender;
  }

  /**
   * Tells a member that it is gone for us. One that has started again counts its incarnations from 1, and if it joined
   * through somebody who never knew it, nothing else tells it that everybody takes its claims for stale.
   */
  notify(now: Millis, { facts, incarnation }: Pick<SwimMember, 'facts' | 'incarnation'>): void {
    const { config } = this.#context;
    if (!config.deaths.asksBack || facts.name === config.name) return;
    this.#suspectPings.ask(now, facts, { name: facts.name, incarnation, from: config.name }, () => undefined);
  }

  /** Somebody says that a member has left, whether we know it or not. */
  left({ name, incarnation }: FailureClaim): void {
    const { config } = this.#context;
    if (!config.deaths.asksBack || name === config.name || name.length > MAX_NAME_LENGTH) return;
    const last = laterOf(incarnation, this.#leaves.get(name)?.incarnation ?? incarnation);
    const leave = { incarnation: last, refutedBy: Number.NEGATIVE_INFINITY };
    keepNewest(this.#leaves, name, leave, MAX_LEAVES);
  }

  /**
   * A member has joined. Serf 0.9.4 never forgets a leave: if the member has not counted past it, such an agent does not see it,
   * and its next push/pull makes the member fail for everybody. So the member is told of that leave first.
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

  /** True for an old leave whose refutation is on its way: an agent of Serf sends that with its next rounds only. */
  isBeingRefuted(now: Millis, { name, incarnation }: FailureClaim): boolean {
    const leave = this.#leaves.get(name);
    return leave !== undefined && now < leave.refutedBy && !isLater(incarnation, leave.incarnation);
  }

  /**
   * One of the dead is back while we are cut off, so the others live too. A few of us tell each, so that all refute now and not
   * when somebody finds them again.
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
   * A death has come before its suspicion was confirmed: by one wave of gossip instead of four. Where many have died, much of that
   * wave went to the dead, and whom it has missed would have to find out alone. So our successors are reminded.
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

  /** Everybody is the successor of three others: enough accusers for the shortest suspicion. */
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
