import { hostPort, ipBytes, ipText } from '../../../base/address.ts';
import { NO_BYTES } from '../../../base/bytes.ts';
import type { Millis } from '../../../base/machine.ts';
import type { AbsenceEvidence } from '../../../events/absence.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { ClusterEvent, MemberInfo } from '../../../events/event.ts';
import type { MemberFacts } from '../../../swim/delegate.ts';
import type { SerfContext } from '../../context.ts';
import type { PushPullState, SharedRoster } from '../../messages.ts';
import type { LeaveKinds } from '../leave-kinds.ts';
import type { SerfMemberView } from '../table.ts';
import { RosterExchange } from './exchange.ts';
import { ExpectedBack } from './expected-back.ts';
import { RosterSaver } from './saver.ts';

/** Decides which absent members are expected back, also if this node is new or has restarted (docs/protocol/departures.md). */
export class Roster {
  readonly #context: SerfContext;
  readonly #table: SerfMemberView;
  readonly #departures: () => LeaveKinds;
  readonly #absent: ExpectedBack;
  readonly #exchange: RosterExchange;
  readonly #saver: RosterSaver;
  #startedAt: Millis = 0;

  constructor(
    context: SerfContext,
    table: SerfMemberView,
    departures: () => LeaveKinds,
    discard: (name: string) => void,
  ) {
    this.#context = context;
    this.#table = table;
    this.#departures = departures;
    const parts = {
      context,
      table,
      departures,
      discard,
      saveSoon: (now: Millis) => this.#saver.saveSoon(now),
    };
    this.#absent = new ExpectedBack(parts);
    this.#exchange = new RosterExchange(parts, this.#absent);
    this.#saver = new RosterSaver(parts, this.#absent, () => this.#exchange.isWithholding);
  }

  start(now: Millis): void {
    const { config, clocks, self } = this.#context;
    this.#startedAt = now;
    this.#exchange.start(now);
    const { members = [], departures = [], ageMs = 0 } = config.peerStore?.roster ?? {};
    const restore = (facts: MemberFacts, since: Millis): void => {
      // While a removal would still be on record, only a peer that has seen the member alive may overrule the entry.
      const validAt = ageMs > config.tombstoneTimeoutMs ? now - ageMs : Math.min(since, now - ageMs);
      this.#absent.add({ facts, since, validAt });
    };
    for (const { facts, tags, leaveTime = now } of config.peerStore === undefined ? [] : this.#table.failed)
      if (!isEphemeral({ tags })) restore(facts, leaveTime);
    for (const { node, ltime } of departures) {
      if (clocks.member.reaches(ltime)) clocks.member.witness(ltime);
      this.#absent.addLeaver(node);
    }
    this.#departures().merge(now, departures);
    for (const { absentMs = 0, ...member } of members.slice(0, config.swim.membersLimit)) {
      const { name, address } = member;
      if (name === self || this.#table.get(name)?.status === 'alive') continue;
      const facts = { ...member, addr: ipBytes(address.ip) ?? NO_BYTES, port: address.port };
      restore(facts, now - absentMs);
    }
    this.#absent.replace(hostPort({ ip: ipText(config.swim.addr) ?? '', port: config.swim.port }), self);
    // A stop that has expired meanwhile must not become a failure.
    this.review(now);
    if (config.peerStore?.roster?.isRekeyed) {
      // A planned restart keeps the members alive, although they may not have the new key.
      const resumed = members.filter(
        ({ name }) => name !== self && this.#table.get(name)?.status === 'alive',
      );
      this.#exchange.withhold([...this.#absent.missing.keys(), ...resumed.map(({ name }) => name)]);
    }
    if (members.length > 0 || this.#table.size > 1) this.#saver.saveSoon(now);
  }

  expected(): MemberInfo[] {
    return this.#absent.expected();
  }

  unlisted(name: string): MemberInfo | undefined {
    return this.#absent.unlisted(name);
  }

  absentSince(name: string): Millis | undefined {
    return this.#absent.missing.get(name)?.since;
  }

  get isSynced(): boolean {
    return this.#exchange.witnessed !== undefined;
  }

  /** True while a node that kept running would list the member as left. */
  hasTombstone(name: string): boolean {
    return this.#departures().hasTombstone(name);
  }

  /** For a member that is not live: true if saved state or a peer shows that it has left or failed. */
  hasDeparted(name: string): boolean {
    const { missing, removed } = this.#absent;
    const { witnessed } = this.#exchange;
    if (this.#table.get(name) !== undefined || this.#departures().of(name) !== undefined) return true;
    // Before the first push/pull, the members that were alive at the last save are missing too.
    return removed.has(name) || (witnessed !== undefined && (witnessed.has(name) || missing.has(name)));
  }

  evidenceOf(name: string): AbsenceEvidence {
    const departures = this.#departures();
    const { missing, removed } = this.#absent;
    const witnessed = this.#exchange.witnessed?.get(name);
    const hasDeparture = departures.of(name) !== undefined;
    // The member may have returned from a leave that this node saved before its start.
    const isCurrent = this.isSynced || (departures.leftAt(name) ?? 0) > this.#startedAt;
    const isRemoved = removed.has(name) || (hasDeparture && isCurrent && !departures.willReturn(name));
    return {
      hasLeft: !removed.get(name)?.isFailure && (hasDeparture || isRemoved || witnessed === 'left'),
      isConfirmed: isRemoved || this.#exchange.isKnownToPeer(name) || witnessed !== undefined,
      isExpected: missing.has(name),
    };
  }

  shared(now: Millis): SharedRoster | undefined {
    return this.#exchange.shared(now);
  }

  merge(now: Millis, state: PushPullState, suspects: readonly string[] = []): void {
    this.#exchange.merge(now, state, suspects);
  }

  flush(now: Millis): void {
    this.#saver.flush(now);
  }

  see(now: Millis, event: ClusterEvent): void {
    if (!('members' in event)) return;
    for (const member of event.members) {
      if (member.name === this.#context.self) continue;
      const place = hostPort({ ip: ipText(member.addr) ?? '', port: member.port });
      if (this.#absent.see(event.type, member, place)) this.#saver.saveSoon(now);
      else this.#saver.see(now, event.type, member, place);
    }
  }

  leaveIntent(now: Millis, name: string): void {
    this.#absent.leaveIntent(now, name);
  }

  review(now: Millis, left: readonly string[] = []): void {
    this.#absent.review(now, left);
    this.#saver.saveChangedLeaves(now);
  }
}
