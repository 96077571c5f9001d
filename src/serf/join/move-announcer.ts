import { hostPort } from '../../base/address.ts';
import type { Millis } from '../../base/machine.ts';
import { shuffle } from '../../base/random.ts';
import { isReeve } from '../../swim/members/versions.ts';
import type { PreviousNode } from '../config.ts';
import type { SerfContext } from '../context.ts';
import type { SnapshotFailures } from '../members/snapshot-failures.ts';
import type { SerfMemberView } from '../members/table.ts';
import type { ReconnectTargets } from './reconnect-targets.ts';

const ROUND_MS = 1_000;
/** After this time, rounds are `SLOW_ROUND_MS` apart. */
const FAST_PHASE_MS = 10_000;
const SLOW_ROUND_MS = 3_000;
/** After this time, a member that has not answered learns the address by reconnecting. */
const MAX_ANNOUNCE_MS = 10 * 60_000;
/** In a larger cluster, gossip reaches the other members first. */
const MAX_PER_ROUND = 128;
/** The first delivery suffices for a reeve agent. The others carry the leave that Serf agents need. */
const DELIVERIES = 3;

export interface MoveAnnouncerParts {
  readonly table: SerfMemberView;
  readonly reconnectTargets: Pick<ReconnectTargets, 'all'>;
  readonly remembered: Pick<SnapshotFailures, 'isDormant'>;
}

/**
 * Sends this node's new address to each member until that member acknowledges it (address-change.md). Gossip alone
 * misses the members that are unreachable at the time, and those that this node marked as failed while it had no address.
 */
export class MoveAnnouncer {
  readonly #context: SerfContext;
  readonly #parts: MoveAnnouncerParts;
  /** The number of acknowledged deliveries, by name and address. */
  #delivered = new Map<string, number>();
  #movedAt: Millis = 0;
  #isSynced = false;
  #isSyncing = false;
  #isUpdateDue = false;

  constructor(context: SerfContext, parts: MoveAnnouncerParts) {
    this.#context = context;
    this.#parts = parts;
  }

  start(now: Millis): void {
    this.#delivered = new Map();
    this.#movedAt = now;
    this.#isSynced = false;
    this.#round(now);
  }

  #round(now: Millis): void {
    const { swim, deadlines, random, isStaying } = this.#context;
    const ageMs = now - this.#movedAt;
    if (!isStaying || ageMs > MAX_ANNOUNCE_MS) {
      this.#delivered.clear();
      return;
    }
    if (this.#isUpdateDue) this.#causeUpdate(now);
    const delivered = this.#delivered;
    const due = this.#targets(now).filter((target) => (delivered.get(keyOf(target)) ?? 0) < DELIVERIES);
    shuffle(due, random);
    for (const target of due.slice(0, MAX_PER_ROUND)) {
      const count = delivered.get(keyOf(target)) ?? 0;
      swim.mover.announce(now, target, count > 0, (at) => {
        delivered.set(keyOf(target), count + 1);
        const vsn = this.#parts.table.get(target.name)?.facts.vsn;
        this.#isUpdateDue ||= count + 1 === DELIVERIES && vsn !== undefined && !isReeve(vsn);
        this.#sync(at, target);
      });
    }
    const pauseMs = ageMs < FAST_PHASE_MS ? ROUND_MS : SLOW_ROUND_MS;
    deadlines.set('announce-move', now + pauseMs, (at) => this.#round(at));
  }

  /** Serf's coalescing drops a failure and a join that arrive together, so only an update reaches its handlers. */
  #causeUpdate(now: Millis): void {
    const context = this.#context;
    this.#isUpdateDue = false;
    context.hasLongTagsHeader = !context.hasLongTagsHeader;
    context.swim.update(
      now,
      context.operations.begin(() => {}),
      context.config.broadcastTimeoutMs,
    );
  }

  /** Includes claimed addresses, because a member may have moved at the same time as this node. */
  #targets(now: Millis): PreviousNode[] {
    const { table, reconnectTargets, remembered } = this.#parts;
    const members = [...table.values()]
      .filter(({ name, status }) => status !== 'left' && name !== this.#context.self)
      .filter(({ name }) => !remembered.isDormant(name))
      .map(({ name, facts }) => ({ name, address: facts.address }));
    return [...members, ...reconnectTargets.all(now, 'lost'), ...reconnectTargets.all(now, 'claimed')];
  }

  /** Exchanges state with the first member that answers, and with each member that answers although it is not alive. */
  #sync(now: Millis, { name, address }: PreviousNode): void {
    const { swim, operations, isStaying } = this.#context;
    const isAlive = this.#parts.table.get(name)?.status === 'alive';
    if (!isStaying || this.#isSyncing || (this.#isSynced && isAlive)) return;
    this.#isSyncing = true;
    const operation = operations.begin((_at, outcome) => {
      this.#isSyncing = false;
      this.#isSynced ||= outcome.type === 'joined' && outcome.contacted > 0;
    });
    swim.join(now, operation, [{ address, name, label: `${name}/${hostPort(address)}` }]);
  }
}

function keyOf({ name, address }: PreviousNode): string {
  return `${hostPort(address)} ${name}`;
}
