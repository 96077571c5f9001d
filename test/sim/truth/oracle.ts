import { ipText } from '../../../src/base/address.ts';
import type { Millis } from '../../../src/base/machine.ts';
import type { ClusterEvent, MemberEventType, MemberInfo } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Check, Complain } from '../checks/check.ts';
import { type Fact, Facts, type State } from './facts.ts';
import { Reach } from './reach.ts';

/** A suspicion from before a fault's end can still become a failure for this long. */
const MAX_LATE_FAILURE_MS = 60_000;
/** A member must be reported within this time after it is within reach again. */
const MAX_RETURN_MS = 30_000;
/** At a new address, the old one must first fail, and its reservation must end. */
const MAX_MOVED_RETURN_MS = 90_000;

const isPresent = (type: MemberEventType | undefined): boolean =>
  type === 'member-join' || type === 'member-update';

const hasDeparted = ({ state }: Fact): boolean => state !== 'alive' && state !== 'failed';

/** The facts that justify each event. A running member can fail, because a partition looks like a crash. */
const JUSTIFIES: Readonly<Record<MemberEventType, (fact: Fact) => boolean>> = {
  'member-join': ({ isRunning }) => isRunning,
  'member-update': ({ isRunning }) => isRunning,
  'member-leave': hasDeparted,
  'member-failed': (fact) => !hasDeparted(fact),
  'member-reap': ({ state }) => state !== 'alive',
};

/** The last events that agree with each final status, which is itself compared with the facts. */
const LAST_EVENTS: Readonly<Record<MemberInfo['status'], readonly (MemberEventType | undefined)[]>> = {
  alive: ['member-join', 'member-update'],
  leaving: ['member-join', 'member-update'],
  // A process publishes nothing about a member that departed before its start.
  failed: ['member-failed', undefined],
  left: ['member-leave', undefined],
  none: ['member-reap', undefined],
};

/**
 * Compares member events and final states with what really ran and what was announced. Create it before the first node.
 * Nodes with Serf's rules are not judged: they purge members that have left, which real Serf agents do not.
 */
export class Oracle implements Check {
  readonly #cluster: SimCluster;
  readonly #complain: Complain;
  readonly #facts: Facts;
  readonly #reach: Reach;
  /** Each process's last event about each member. */
  readonly #listed = new Map<SimNode, Map<string, MemberEventType>>();
  /** The departures that an observer that was away may never learn of. */
  readonly #lost = new Set<Fact>();

  constructor(cluster: SimCluster, complain: Complain) {
    this.#cluster = cluster;
    this.#complain = complain;
    this.#facts = new Facts(cluster);
    this.#reach = new Reach(cluster);
    cluster.watch(this.#facts);
    cluster.watch(this.#reach);
  }

  started(node: SimNode): void {
    // A force-leave is saved only once the member's failure has been detected.
    for (const [name, type] of this.#listed.get(node) ?? []) {
      const fact = this.#facts.last(name);
      if (fact.source === node && isPresent(type)) this.#lost.add(fact);
    }
    this.#listed.set(node, new Map());
  }

  poll(): void {
    this.#facts.poll();
    this.#reach.poll();
  }

  /** Checks that no return is overdue. Every running node must have been told to join the cluster. */
  checkReturns(): void {
    const { running } = this.#cluster;
    for (const observer of running.filter(isJudged)) {
      for (const { name } of running) {
        if (name === observer.name || isPresent(this.#listed.get(observer)?.get(name))) continue;
        const ms = this.#reachableMs(observer, name);
        // A first join that gossip has missed waits for a push/pull. `finish` checks that.
        if (Number.isFinite(ms) && ms > (this.#facts.hasMoved(name) ? MAX_MOVED_RETURN_MS : MAX_RETURN_MS))
          this.#complain(
            `${observer.name} has not reported the return of ${name} after ${Math.round(ms)} ms`,
          );
      }
    }
  }

  /** For how long the member has been running within the observer's reach. */
  #reachableMs(observer: SimNode, name: string): Millis {
    return this.#facts.last(name).state === 'alive'
      ? this.#reach.durationMs(observer, this.#cluster.node(name))
      : 0;
  }

  published(observer: SimNode, event: ClusterEvent): void {
    if (!('members' in event)) return;
    for (const member of event.members) {
      if (member.name === observer.name) continue;
      if (!isJudged(observer)) {
        // A peer that revives a member spreads a status time that is newer than the leave.
        if (event.type === 'member-join') this.#lost.add(this.#facts.last(member.name));
        continue;
      }
      this.#listed.get(observer)?.set(member.name, event.type);
      const facts = this.#facts.credible(observer, member.name);
      const isFalseFailure =
        event.type === 'member-failed' && this.#reachableMs(observer, member.name) > MAX_LATE_FAILURE_MS;
      if (
        !isFalseFailure &&
        facts.some(JUSTIFIES[event.type]) &&
        facts.some((fact) => describes(fact, member))
      )
        continue;
      this.#report(`${observer.name} published ${event.type} of ${textOf(member)}`, facts);
    }
  }

  /**
   * Checks the final states. Call it when the cluster has settled.
   * @param isCaughtUp if true, observers must also know the facts that they missed while they were away
   */
  finish(isCaughtUp = false): void {
    for (const observer of this.#cluster.running.filter(isJudged)) {
      const members = new Map(observer.members().map((member) => [member.name, member]));
      for (const { name } of this.#cluster.nodes) {
        const credible = this.#facts.credible(observer, name);
        const facts = isCaughtUp || credible.at(-1)?.state === 'alive' ? credible.slice(-1) : credible;
        const member = members.get(name);
        const last = this.#listed.get(observer)?.get(name);
        // A flapping member counts as failed until its link is stable.
        const isDamped = last === 'member-failed' && observer.serf.peerHealth().flapping.has(name);
        if (name !== observer.name && !isDamped && !LAST_EVENTS[member?.status ?? 'none'].includes(last))
          this.#report(
            `${observer.name} ends with the event ${last} of ${member?.status ?? 'unlisted'} ${name}`,
            facts,
          );
        if (member === undefined) {
          if (!facts.some((fact) => this.#mayOmit(observer, name, fact)))
            this.#report(`${observer.name} ends without ${name}`, facts);
          continue;
        }
        const state = stateOf(observer, member);
        const isRight = facts.some(
          (fact) =>
            fact.state === state ||
            (state === 'failed' &&
              (fact.state === 'alive' ? facts.length > 1 : this.#mayStayFailed(observer, name, fact))),
        );
        if (!isRight || !facts.some((fact) => describes(fact, member)))
          this.#report(`${observer.name} ends with ${state} ${textOf(member)}`, facts);
      }
    }
  }

  /** A list lacks the members that were pruned or reaped, and those that ended before the process met them. */
  #mayOmit(observer: SimNode, name: string, fact: Fact): boolean {
    if (fact.state === 'alive') return false;
    if (fact.state === 'pruned' || this.#listed.get(observer)?.has(name) !== true) return true;
    return this.#facts.hasExpired(observer, name, fact);
  }

  /**
   * An observer that has missed a departure lists the member as failed until it meets a peer that lists it as left.
   * If there is no such peer, it must still learn the kind of leave, unless a Serf agent announced it.
   */
  #mayStayFailed(observer: SimNode, name: string, fact: Fact): boolean {
    if (!hasDeparted(fact) || fact.witnesses.has(observer)) return false;
    const { running } = this.#cluster;
    if (running.some((peer) => peer.members().some((one) => one.name === name && one.status === 'left')))
      return false;
    if (!isJudged(fact.source) || this.#lost.has(fact)) return true;
    return observer.serf.departureOf(name) === (fact.state === 'stopped' ? 'stopped' : 'gone');
  }

  #report(text: string, facts: readonly Fact[]): void {
    const truth = facts.map(
      ({ state, ip, tags, at }) => `${state} (${ip} ${tagText(tags)}) from ${Math.round(at)} ms`,
    );
    this.#complain(`${text}, which was ${truth.join(', then ')}`);
  }
}

function isJudged(node: SimNode): boolean {
  return node.config.swim.deaths.asksBack;
}

function stateOf(observer: SimNode, { name, status }: MemberInfo): State | MemberInfo['status'] {
  return status === 'left' && observer.serf.departureOf(name) === 'stopped' ? 'stopped' : status;
}

function describes({ ip, tags }: Fact, member: MemberInfo): boolean {
  return ip === ipText(member.addr) && tagText(tags) === tagText(member.tags);
}

function textOf({ name, addr, tags }: MemberInfo): string {
  return `${name} (${ipText(addr)} ${tagText(tags)})`;
}

function tagText(tags: ReadonlyMap<string, string>): string {
  return [...tags]
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join(',');
}
