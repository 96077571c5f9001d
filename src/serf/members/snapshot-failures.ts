import { hostPort, ipBytes } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { movedBy } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import type { ClusterEvent } from '../../events/event.ts';
import type { MemberFacts } from '../../swim/delegate.ts';
import type { RememberedFailure } from '../config.ts';
import type { SerfContext } from '../context.ts';
import type { ReconnectTargets } from '../join/reconnect-targets.ts';
import type { PushPullState } from '../messages.ts';
import type { Recorder } from '../snapshot/recorder.ts';
import type { MemberStatuses } from './statuses.ts';
import { memberInfo, type SerfMembers } from './table.ts';
import { decodeTags } from './tags.ts';

export interface SnapshotFailureParts {
  readonly table: SerfMembers;
  readonly reconnectTargets: Pick<ReconnectTargets, 'add'>;
  readonly recorder: Pick<Recorder, 'failedState'>;
  readonly leaveIntent: MemberStatuses['leaveIntent'];
}

/**
 * Restores the members that were in the failed state when this agent last stopped. Peers do not gossip about failed
 * members, so the snapshot is the only source. No event is emitted, because this agent already reported each failure
 * before it restarted.
 */
export class SnapshotFailures {
  readonly #context: SerfContext;
  readonly #parts: SnapshotFailureParts;
  /**
   * Dormant members, which failed before this node last left the cluster. The operator may now want this node to run
   * alone or join another cluster. This node therefore does not contact a dormant member until a peer confirms knowing
   * the member.
   */
  readonly #dormant = new Map<string, RememberedFailure>();
  #startedAt: Millis = 0;

  constructor(context: SerfContext, parts: SnapshotFailureParts) {
    this.#context = context;
    this.#parts = parts;
  }

  start(now: Millis): void {
    this.#startedAt = now;
    for (const failure of this.#context.config.rememberedFailures ?? []) {
      // After a planned restart on a full disk, the snapshot can be older than the members that were handed over.
      if (this.#parts.table.get(failure.name)?.status === 'alive' && failure.name !== this.#context.self)
        continue;
      if (!this.#list(now, failure)) continue;
      if (failure.isDormant) this.#dormant.set(failure.name, failure);
      else this.#parts.reconnectTargets.add(now, 'failed', failure);
    }
  }

  isDormant(name: string): boolean {
    return this.#dormant.has(name);
  }

  /** Forgets the dormant member with this name. Returns false if there is no such dormant member. */
  drop(name: string): boolean {
    this.#context.deadlines.cancel(`dormant:${name}`);
    return this.#dormant.delete(name);
  }

  /** Forgets any dormant member that the event mentions, because the event is newer than the snapshot. */
  see(_now: Millis, event: ClusterEvent): void {
    if (this.#dormant.size > 0 && 'members' in event) for (const { name } of event.members) this.drop(name);
  }

  /**
   * Applies what a peer knows about the remembered members. Call this method after the peer's state has been merged.
   *
   * @param tombstones members that the peer's SWIM table lists as left
   * @param isOwnJoin this node has just joined the peer's cluster
   */
  reconcile(
    now: Millis,
    { statusLTimes, departures = [] }: PushPullState,
    tombstones: readonly string[],
    isOwnJoin: boolean,
  ): void {
    const { table, leaveIntent, recorder, reconnectTargets } = this.#parts;
    // A push/pull with this node itself confirms nothing.
    if (this.#context.swim.members.size <= 1) return;
    for (const [name, failure] of this.#dormant) {
      if (!statusLTimes.has(name)) {
        if (isOwnJoin) this.#unlist(name);
      } else if (table.get(name) !== undefined || this.#list(now, failure)) {
        this.drop(name);
        reconnectTargets.add(now, 'failed', failure);
        recorder.failedState(name, 'listed');
      }
    }
    // If the peer lists a member as left in its SWIM table and has no other record of the member, then the member was
    // pruned while this node was down.
    for (const node of tombstones) {
      const record = table.get(node);
      if (
        record?.status !== 'failed' ||
        statusLTimes.has(node) ||
        (record.leaveTime ?? now) > this.#startedAt
      )
        continue;
      leaveIntent(now, { node, ltime: movedBy(record.statusLTime, 1), prune: true }, true);
    }
    // A peer that joined after the failure never listed the member, so it has only the record of the removal.
    for (const { node, ltime, isGone, willReturn, ageSeconds } of departures) {
      const record = table.get(node);
      if (record?.status !== 'failed' || statusLTimes.has(node) || !isGone || willReturn) continue;
      const hasFailedBefore = (record.leaveTime ?? now) <= Math.min(this.#startedAt, now - ageSeconds * 1000);
      if (hasFailedBefore && ltime < this.#context.clocks.member.time)
        leaveIntent(now, { node, ltime, prune: false }, true);
    }
  }

  /** Adds a remembered member to the member table as failed. Returns true if the member was added. */
  #list(now: Millis, failure: RememberedFailure): boolean {
    const { config, self, deadlines } = this.#context;
    const { table, recorder } = this.#parts;
    const { name, address, meta, vsn, isDormant } = failure;
    const facts = { name, address, meta, vsn, addr: ipBytes(address.ip) ?? NO_BYTES, port: address.port };
    const failedAt = this.#startedAt - failure.ageMs;
    const reapAt = failedAt + this.#timeoutMs(facts);
    if (name === self || now > reapAt || this.#isTaken(facts) || table.size >= config.swim.membersLimit) {
      if (!isDormant) recorder.failedState(name, 'reaped');
      return false;
    }
    table.add(facts, 'failed').leaveTime = failedAt;
    // Remove a dormant member with a separate timer, because normal reaping would start reconnect attempts.
    if (isDormant) deadlines.set(`dormant:${name}`, reapAt, () => this.#unlist(name));
    return true;
  }

  #unlist(name: string): void {
    const record = this.#parts.table.get(name);
    if (record !== undefined) this.#parts.table.erase(record);
  }

  #timeoutMs(facts: MemberFacts): Millis {
    const { reconnectTimeoutOverride, reconnectTimeoutMs } = this.#context.config;
    const member = memberInfo(facts, decodeTags(facts.meta), 'failed');
    return reconnectTimeoutOverride?.(member, reconnectTimeoutMs) ?? reconnectTimeoutMs;
  }

  /** True if this node now has the member's address, for example because this node was renamed. */
  #isTaken({ address }: MemberFacts): boolean {
    return hostPort(address) === hostPort(this.#context.swim.self.facts.address);
  }
}
