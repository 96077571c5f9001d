import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SerfContext } from '../context.ts';
import type { SerfQueues } from './queues.ts';

/** A boot script's event waits this long for a peer. After that, hosts that have started since must not run it. */
const MAX_WAIT_MS: Millis = 600_000;
const DEADLINE = 'lone-events';

export interface AgingEvent {
  /** The latest time at which the event can have been sent. */
  sentAt: Millis;
  /** True while an event of this process waits for the first peer. Such an event has no age yet. */
  isUnshared?: boolean;
}

/** Tracks the events that this node sends without a live peer, until it has one (docs/protocol/event-repair.md). */
export class LoneEvents {
  readonly #context: SerfContext;
  readonly #queues: Pick<SerfQueues, 'keepEvents'>;
  readonly #limit: number;
  /** Each event with its queued message and the host's uptime when it was sent. */
  readonly #events = new Map<AgingEvent, { readonly gossip: Uint8Array; readonly uptime: Millis }>();
  #hasMetPeer = false;

  constructor(context: SerfContext, queues: Pick<SerfQueues, 'keepEvents'>, limit: number) {
    this.#context = context;
    this.#queues = queues;
    this.#limit = limit;
  }

  sent(now: Millis, event: AgingEvent, gossip: Uint8Array): void {
    const { swim, deadlines } = this.#context;
    if (swim.members.liveCount > 1) return;
    event.isUnshared = !this.#hasMetPeer && swim.members.size <= 1;
    keepNewest(this.#events, event, { gossip, uptime: this.#uptime }, this.#limit);
    if (deadlines.at(DEADLINE) === undefined) this.#expireAt(now + MAX_WAIT_MS);
  }

  /** Gives the events that have waited too long their real age, and withdraws their gossip, which carries no age. */
  expire(now: Millis): void {
    if (this.#events.size === 0) return;
    const uptime = this.#uptime;
    const kept = new Set<Uint8Array>();
    for (const [event, sent] of this.#events) {
      // The uptime counts a suspend. The wall clock does too, but it often steps forward soon after a boot.
      event.sentAt = Math.min(event.sentAt, now - (uptime - sent.uptime));
      const expiresAt = event.sentAt + MAX_WAIT_MS;
      if (expiresAt <= now) event.isUnshared = false;
      else if (kept.add(sent.gossip).size === 1) this.#expireAt(expiresAt);
    }
    if (kept.size < this.#events.size) this.#queues.keepEvents(kept);
  }

  /** At the first contact, the events that are still without an age begin to age. */
  metPeer(now: Millis): void {
    this.expire(now);
    this.#hasMetPeer = true;
    for (const event of this.#events.keys())
      if (event.isUnshared) Object.assign(event, { sentAt: now, isUnshared: false });
    this.#events.clear();
  }

  #expireAt(at: Millis): void {
    this.#context.deadlines.set(DEADLINE, at, (now) => this.expire(now));
  }

  get #uptime(): Millis {
    return this.#context.effects.uptime?.() ?? 0;
  }
}
