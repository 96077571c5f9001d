// A balancer whose agent crashes cannot say which hosts its proxy still serves. It therefore notifies each host in advance.

import * as s from '../../api/schema.ts';
import type { PortCheck } from '../../api/serving.ts';
import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { MemberInfo } from '../../events/event.ts';
import { askEach } from '../../system/platform/ask.ts';
import type { Cancel } from '../../system/platform/clock.ts';
import type { Store, Stores } from '../../system/platform/stores.ts';
import type { DrainerParts } from './drainer.ts';

export const MAX_BALANCERS = 1_024;
const MAX_NOTIFIED = 16_384;
/** Changes within this time are handled together. */
const BATCH_MS: Millis = 100;
/** A member that has not taken its notice may be unreachable, or may run an earlier release until its next restart. */
const RETRY: Backoff = { firstMs: 1_000, maxMs: 300_000 };

const SAVED = s.object({ balancers: s.texts, notified: s.texts });

export interface ListingParts extends Pick<DrainerParts, 'clock' | 'self' | 'send' | 'members'> {
  /**
   * Returns the test for one round. It is true if this host sends requests to the member while that member is in service, and
   * undefined if that is not known yet.
   */
  readonly routes: () => (member: MemberInfo) => boolean | undefined;
  /** Receives the checks of a member that has confirmed a notice. */
  readonly onChecks?: (member: string, checks: readonly PortCheck[]) => void;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

/** Remembers the balancers that list this host, and notifies the members that this host lists. */
export class Listings {
  readonly #parts: ListingParts;
  readonly #store: Store<s.Infer<typeof SAVED>>;
  readonly #balancers = new Map<string, true>();
  /** The members that may remember this host as their balancer. The value is false until a notice has been confirmed. */
  readonly #notified = new Map<string, boolean>();
  /** The members to look at in the next round. Each round drops those that are not alive. */
  readonly #due = new Set<string>();
  /** Each member has its own backoff. Otherwise any change would repeat the notices to all members of an earlier release. */
  readonly #retries = new Map<string, { readonly failures: number; readonly at: Millis }>();
  #roundAt: Millis = Infinity;
  #isSending = false;
  #cancelTimer: Cancel | undefined;

  constructor(parts: ListingParts, stores: Stores) {
    this.#parts = parts;
    this.#store = stores.open({
      file: 'listings.json',
      restartKey: 'listings',
      what: 'state',
      subject: 'the load balancers that list this host',
      consequence: 'after a crash, a drain could ignore a load balancer whose agent is down',
      ifUnreadable: 'Drains only warn about the load balancers whose agents are down now.',
      parse: (json) => s.parse(SAVED, json),
      current: () =>
        this.#balancers.size + this.#notified.size === 0
          ? undefined
          : { balancers: this.balancers, notified: [...this.#notified.keys()] },
    });
    const { balancers = [], notified = [] } = this.#store.initial ?? {};
    for (const name of balancers) keepNewest(this.#balancers, name, true, MAX_BALANCERS);
    for (const name of notified) keepNewest(this.#notified, name, false, MAX_NOTIFIED);
  }

  /** The members that have reported that they send requests to this host. */
  get balancers(): string[] {
    return [...this.#balancers.keys()];
  }

  received(balancer: string, lists: boolean): void {
    if (this.#balancers.has(balancer) === lists) return;
    if (lists) keepNewest(this.#balancers, balancer, true, MAX_BALANCERS);
    else this.#balancers.delete(balancer);
    void this.#store.save();
  }

  /** A member that joins is notified again, because it may have lost its state. */
  joined(names: readonly string[]): void {
    for (const name of names) if (this.#notified.has(name)) this.#notified.set(name, false);
    this.review(names);
  }

  /** Call this method when the members' tags or this host's configuration have changed. */
  review(names: readonly string[]): void {
    for (const name of names) this.#due.add(name);
    this.#schedule();
  }

  reaped(names: readonly string[]): void {
    for (const name of names) {
      this.received(name, false);
      if (this.#notified.delete(name)) void this.#store.save();
    }
  }

  close(): void {
    this.#cancelTimer?.();
    this.#roundAt = Infinity;
    this.#cancelTimer = undefined;
  }

  #schedule(): void {
    const { clock, signal } = this.#parts;
    if (this.#isSending || signal.aborted) return;
    let at = this.#due.size > 0 ? clock.now() + BATCH_MS : Infinity;
    for (const retry of this.#retries.values()) at = Math.min(at, retry.at);
    if (at >= this.#roundAt) return;
    this.close();
    this.#roundAt = at;
    this.#cancelTimer = clock.after(Math.max(0, at - clock.now()), () => void this.#round());
  }

  async #round(): Promise<void> {
    const { self, members, clock } = this.#parts;
    const dueAt = Math.max(this.#roundAt, clock.now());
    this.close();
    this.#isSending = true;
    const failures = new Map([...this.#due].map((name) => [name, 0]));
    for (const [name, retry] of this.#retries) {
      if (!failures.has(name) && retry.at <= dueAt) failures.set(name, retry.failures);
      if (failures.has(name)) this.#retries.delete(name);
    }
    this.#due.clear();
    const due = members().filter(
      ({ name, status }) => failures.has(name) && status === 'alive' && name !== self,
    );
    const unfinished = await this.#update(due);
    const now = clock.now();
    for (const name of unfinished) {
      const count = (failures.get(name) ?? 0) + 1;
      this.#retries.set(name, { failures: count, at: now + backoffMs(RETRY, count) });
    }
    this.#isSending = false;
    this.#schedule();
  }

  /** Sends the notices that these members need. Resolves to the members that must be looked at again. */
  async #update(members: readonly MemberInfo[]): Promise<string[]> {
    const routesTo = this.#parts.routes();
    const undecided: string[] = [];
    const added: string[] = [];
    const removed: string[] = [];
    for (const member of members) {
      const { name } = member;
      const isListed = routesTo(member);
      if (isListed === undefined) undecided.push(name);
      else if (isListed && this.#notified.get(name) !== true) added.push(name);
      else if (!isListed && this.#notified.has(name)) removed.push(name);
    }
    const unanswered = await Promise.all([this.#notify(added, true), this.#notify(removed, false)]);
    return [...undecided, ...unanswered.flat()];
  }

  /** Resolves to the members that have not confirmed the notice. */
  async #notify(names: readonly string[], lists: boolean): Promise<string[]> {
    if (names.length === 0) return [];
    const { send, signal } = this.#parts;
    const isChange = !lists || names.some((name) => !this.#notified.has(name));
    const unanswered = new Set(names);
    for (const name of names) keepNewest(this.#notified, name, false, MAX_NOTIFIED);
    await askEach(send, names, {
      topic: 'drain-listing',
      message: { lists },
      signal,
      onAnswer: (name, answer) => {
        if (answer.kind !== 'reply') return;
        unanswered.delete(name);
        if (answer.reply.checks) this.#parts.onChecks?.(name, answer.reply.checks);
        if (lists) this.#notified.set(name, true);
        else this.#notified.delete(name);
      },
    });
    if (isChange && !signal.aborted) void this.#store.save();
    return [...unanswered];
  }
}
