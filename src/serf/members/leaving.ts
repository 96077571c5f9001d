import { CodedError } from '../../base/errors.ts';
import type { Millis, OperationId } from '../../base/machine.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import { isReeve } from '../../swim/members/versions.ts';
import type { SerfContext } from '../context.ts';
import type { SerfQueues } from '../events/queues.ts';
import { type LeaveIntent, leaveCodec } from '../messages.ts';
import type { LeaveConfirmation } from './leave-confirmation.ts';
import type { MemberStatuses } from './statuses.ts';
import { notifyOfLeave } from './stuck-leaving.ts';
import { hasAlivePeer } from './table.ts';
import { decodeTags } from './tags.ts';

/** The limit on force-leaves that are waiting for their broadcast. */
const MAX_PENDING_REMOVALS = 1024;

/** A deadline that fires as soon as SWIM has handled the current input. */
const AT_ONCE = Number.NEGATIVE_INFINITY;

/**
 * The number of gossip rounds that this node waits between sending the leave intent and leaving in SWIM. The wait
 * applies only if Serf agents must relay the intent. Without the wait, a member could receive SWIM's `dead` message
 * before the intent and would report a failure. A Serf agent takes equally long to leave.
 */
const HEAD_START_ROUNDS = 3;

type Confirmation = Pick<LeaveConfirmation, 'ping' | 'exchange' | 'abort'>;

type LeaveStep = 'intent' | 'head-start' | 'swim' | 'propagate';

/** Handles this node's graceful leave (serf.md 8.2) and force-leaves of other members (serf.md 8.3). */
export class Leaving {
  readonly #context: SerfContext;
  readonly #statuses: MemberStatuses;
  readonly #queues: Pick<SerfQueues, 'add'>;
  readonly #confirmation: Confirmation;
  /** The pending force-leaves. An entry's value becomes true when the broadcast of that force-leave has been sent. */
  readonly #removals = new Map<OperationId, boolean>();
  #leave: { readonly operation: OperationId; step: LeaveStep; sent: boolean } | undefined;

  constructor(
    context: SerfContext,
    statuses: MemberStatuses,
    queues: Pick<SerfQueues, 'add'>,
    confirmation: Confirmation,
  ) {
    this.#confirmation = confirmation;
    this.#context = context;
    this.#statuses = statuses;
    this.#queues = queues;
  }

  /** Starts the leave. The caller must have changed this node's state from alive to leaving. */
  leave(now: Millis, operation: OperationId, isGone: boolean): void {
    const { self, config } = this.#context;
    const leave = { operation, step: 'intent' as LeaveStep, sent: false };
    this.#leave = leave;
    const message = this.#declare(now, {
      node: self,
      prune: false,
      isGone,
      willReturn:
        config.peerStore?.willReturn &&
        !isEphemeral({ tags: decodeTags(this.#context.swim.self.facts.meta) }),
    });
    this.#confirmation.ping(now, message);
    if (!hasAlivePeer(this.#statuses.members, self)) {
      this.#leaveSwim(now);
      return;
    }
    this.#wake(now + config.broadcastTimeoutMs);
    this.#queues.add('intents', message, () => {
      if (leave.step !== 'intent') return;
      leave.sent = true;
      this.#wake(AT_ONCE);
    });
    this.#context.swim.expedite(now);
  }

  /** Advances the leave when its current step completes or times out. */
  #leaveDue(now: Millis): void {
    const leave = this.#leave;
    if (leave === undefined) return;
    if (leave.step === 'propagate') {
      this.#leave = undefined;
      if (this.#context.state === 'leaving') this.#context.state = 'left';
      this.#context.effects.settle(leave.operation, { type: 'done' });
      return;
    }
    if (leave.step === 'swim') return;
    if (!leave.sent) this.#context.log('WARN', 'timeout while waiting for graceful leave');
    else if (leave.step === 'intent' && this.#hasGossipOnlyPeer()) {
      leave.step = 'head-start';
      this.#wake(now + HEAD_START_ROUNDS * this.#context.config.swim.gossipIntervalMs);
      return;
    }
    this.#leaveSwim(now);
  }

  /** Force-leaves `name`, which need not be a known member. Throws if too many force-leaves are pending. */
  remove(now: Millis, operation: OperationId, name: string, prune: boolean): void {
    const { self, deadlines, config, effects } = this.#context;
    if (this.#removals.size >= MAX_PENDING_REMOVALS) {
      throw new CodedError('ERR_REMOVAL_BUSY', `${MAX_PENDING_REMOVALS} forced leaves are already waiting`);
    }
    // Check for peers before applying the intent. Applying the intent may mark the only peer as leaving, and that peer
    // must still receive the intent.
    const hasPeers = hasAlivePeer(this.#statuses.members, self);
    if (this.#statuses.members.get(name)?.status === 'alive') {
      const text = `force-leave of ${name} has no lasting effect while that member is alive; stop or isolate its agent first`;
      this.#context.log('WARN', 'force-leave of a live member', text, { member: name });
    }
    // A prune is permanent without the marker.
    const message = this.#declare(now, { node: name, prune, isGone: !prune });
    notifyOfLeave(now, this.#context, this.#statuses.members, name);
    if (!hasPeers) {
      effects.settle(operation, { type: 'done' });
      return;
    }
    const key = `force-leave:${operation}`;
    this.#removals.set(operation, false);
    deadlines.set(key, now + config.broadcastTimeoutMs, () => this.#removalDue(operation));
    this.#queues.add('intents', message, () => {
      if (!this.#removals.has(operation)) return;
      this.#removals.set(operation, true);
      deadlines.set(key, AT_ONCE, () => this.#removalDue(operation));
    });
  }

  /** Settles a force-leave whose broadcast was sent or timed out. */
  #removalDue(operation: OperationId): void {
    const sent = this.#removals.get(operation);
    if (sent === undefined) return;
    this.#removals.delete(operation);
    this.#context.effects.settle(operation, { type: sent ? 'done' : 'timeout' });
  }

  /** Aborts all leaves when the node stops. */
  abort(): void {
    const pending = [...this.#removals.keys()];
    if (this.#leave !== undefined) pending.push(this.#leave.operation);
    this.#removals.clear();
    this.#confirmation.abort();
    this.#leave = undefined;
    for (const operation of pending) this.#context.effects.settle(operation, { type: 'aborted' });
  }

  /** Creates a leave intent and applies the intent locally. Returns the encoded intent. */
  #declare(now: Millis, fields: Omit<LeaveIntent, 'ltime'>): Uint8Array {
    const clock = this.#context.clocks.member;
    const intent: LeaveIntent = { ltime: clock.time, ...fields };
    clock.increment();
    this.#statuses.leaveIntent(now, intent);
    return leaveCodec.encode(intent);
  }

  /** True if a live peer forwards broadcasts only in periodic gossip. */
  #hasGossipOnlyPeer(): boolean {
    for (const { status, facts } of this.#statuses.members.values())
      if (status === 'alive' && !isReeve(facts.vsn)) return true;
    return false;
  }

  #leaveSwim(now: Millis): void {
    const { swim, operations, config } = this.#context;
    const leave = this.#leave;
    if (leave === undefined) return;
    leave.step = 'swim';
    const id = operations.begin((at, outcome) => {
      if (this.#leave !== leave) return;
      if (outcome.type === 'timeout') this.#context.log('WARN', 'timeout waiting for leave broadcast');
      leave.step = 'propagate';
      this.#confirmation.exchange(at);
      this.#wake(at + config.leavePropagateDelayMs);
    });
    swim.leave(now, id, config.broadcastTimeoutMs);
  }

  #wake(at: Millis): void {
    this.#context.deadlines.set('leave', at, (now) => this.#leaveDue(now));
  }
}
