import type { RunCause } from '../api/handlers.ts';
import { bytesOfText } from '../base/bytes.ts';
import { listed } from '../base/format.ts';
import type { Millis } from '../base/machine.ts';
import { plural } from '../base/text.ts';
import { MEMBER_EVENT_TYPES, type MemberEvent, type MemberInfo } from '../events/event.ts';
import { matchesAny } from '../events/filter.ts';
import { selects } from '../features/policy/view.ts';
import type { Cancel } from '../system/platform/clock.ts';
import type { RecordStore } from '../system/platform/record-file.ts';
import type { RunOutcome } from '../system/scripts/outcome.ts';
import { digestOf } from '../wire/digest.ts';
import { DEFAULT_HANDLER_LIMITS, type HandlerContext } from './context.ts';
import { stateAtStart } from './core/entries.ts';
import { MemberLedger } from './core/ledger.ts';
import { isRemoval, type Notice, type Outstanding, type Subscriber } from './core/types.ts';
import type { Handler, Job, QueuedHandler } from './handler.ts';
import { type CarriedWork, readMembers, type SavedMember, savedMember } from './saved.ts';

export interface MemberDeliveryOptions {
  readonly context: HandlerContext;
  /** Undefined without a state directory. */
  readonly memberStore?: RecordStore<SavedMember> | undefined;
  readonly carried?: CarriedWork | undefined;
}

/** Connects the ledger to the handlers' queues, the clock and the state directory. */
export class MemberDelivery {
  readonly #context: HandlerContext;
  readonly #store: RecordStore<SavedMember> | undefined;
  readonly #ledger: MemberLedger;
  readonly #byKey = new Map<string, QueuedHandler>();
  readonly #keys = new Map<Handler, string>();
  /** The jobs that are about to be queued. A full queue settles a job at once, which may release further jobs. */
  readonly #outbox: (Job & { readonly key: string })[];
  readonly #watchers = new Set<() => void>();
  #isQueuing = false;
  #cancelTimer: Cancel | undefined;
  #isClosed = false;

  constructor({ context, memberStore, carried }: MemberDeliveryOptions) {
    this.#context = context;
    this.#store = memberStore;
    const saved = memberStore?.load(() => this.#ledger.records().map(savedMember)) ?? [];
    this.#ledger = new MemberLedger(context.view, carried?.ledger ?? stateAtStart(readMembers(saved)));
    this.#outbox = [...(carried?.jobs ?? [])];
    // The previous process may have had no state directory.
    if (saved.length === 0)
      for (const record of this.#ledger.records()) void memberStore?.save(savedMember(record));
  }

  /** Replaces the handlers. `adopted` lists the members that some have received from a release without a ledger. */
  configure(
    handlers: readonly QueuedHandler[],
    isNewProcess: boolean,
    adopted?: { readonly members: readonly MemberInfo[]; readonly by: readonly Handler[] },
  ): void {
    const before = new Map(this.#byKey);
    this.#byKey.clear();
    this.#keys.clear();
    const copies = new Map<string, number>();
    for (const handler of handlers) {
      const { kind, name, fingerprint } = handler.spec;
      const identity = kind === 'script' || kind === 'module' ? fingerprint : name;
      const copy = (copies.get(identity) ?? 0) + 1;
      copies.set(identity, copy);
      // An entry of `event_handlers` may be long, and the key is stored with every member.
      const key = digestOf(bytesOfText(`${copy} ${identity}`));
      this.#byKey.set(key, handler);
      this.#keys.set(handler, key);
    }
    const self = this.#context.self().name;
    const subscribers = [...this.#byKey]
      .map(([key, handler]) => subscriberOf(key, handler, self))
      .filter(({ types }) => types.size > 0);
    if (subscribers.every(({ key, types }) => before.has(key) || ![...types].some(isRemoval)))
      for (const [key, { spec }] of before) if (!this.#byKey.has(key)) this.#warnOfRemoved(key, spec.name);
    // A persistent handler's process ends with the agent's, and may have kept the members in memory.
    const forgetful = handlers.filter(({ spec }) => isNewProcess && spec.kind === 'persistent');
    const lost = this.#outbox.filter(({ key }) => !this.#byKey.has(key)).length;
    if (lost > 0)
      this.#context.log(
        'WARN',
        `Dropped ${plural(lost, 'queued event')} of handlers that the restart removed`,
      );
    this.#run((now) => {
      const keys = new Set(adopted?.by.map((handler) => this.#keyOf(handler)));
      this.#ledger.adopt(
        subscribers.filter(({ key }) => keys.has(key)),
        adopted?.members ?? [],
      );
      this.#ledger.configure(
        now,
        subscribers,
        forgetful.map((handler) => this.#keyOf(handler)),
      );
    });
  }

  adoptFailure(handler: Handler, event: MemberEvent): void {
    this.#run((now) => this.#ledger.adoptFailure(now, this.#keyOf(handler), event));
  }

  event(event: MemberEvent): void {
    this.#run((now) => this.#ledger.event(now, event));
  }

  review(): void {
    this.#run((now) => this.#ledger.review(now));
  }

  resume(members: readonly MemberInfo[]): void {
    this.#run((now) => this.#ledger.resume(now, members));
  }

  /** Runs a handler on an event that does not come from the cluster. */
  async again(handler: Handler, event: MemberEvent, cause: RunCause): Promise<RunOutcome | undefined> {
    const notices = this.#run((now) => this.#ledger.track(now, this.#keyOf(handler), event));
    const outcome = await handler.again(event, cause);
    // A persistent handler reports only that it has queued the event.
    const isOk = outcome?.ok === true && handler.spec.kind !== 'persistent';
    this.#run((now) => this.#ledger.settle(now, notices, isOk, true));
    if (cause === 'rerun' && outcome !== undefined)
      this.#run((now) => this.#ledger.correct(now, this.#keyOf(handler), event));
    return outcome;
  }

  /** Sends a handler its failed removals and the live members. `finished` resolves when they all have a result. */
  sync(handler: Handler): { readonly notices: readonly Notice[]; readonly finished: Promise<true> } {
    const notices = this.#run((now) => {
      const before = this.#ledger.unfinished.length;
      this.#ledger.sync(now, this.#keyOf(handler));
      return this.#ledger.unfinished.slice(before);
    });
    const sent = new Set(notices);
    const finished = new Promise<true>((resolve) => {
      const watcher = (): void => {
        if (this.#ledger.unfinished.some((notice) => sent.has(notice))) return;
        this.#watchers.delete(watcher);
        resolve(true);
      };
      this.#watchers.add(watcher);
      watcher();
    });
    return { notices, finished };
  }

  owesRemoval(handler: Handler, name: string): boolean {
    return this.#ledger.owesRemoval(this.#keyOf(handler), name);
  }

  outstanding(handler: Handler): Outstanding {
    return this.#ledger.outstanding(this.#context.clock.hostNow(), this.#keyOf(handler));
  }

  /** The number of the handler's notices that wait for an earlier run. */
  held(handler: Handler): number {
    const own = this.#keyOf(handler);
    return this.#ledger.unfinished.filter(({ key, isHeld }) => isHeld && key === own).length;
  }

  /** Empties the queues for the next process. Call this method after the handlers have stopped. */
  handOver(): CarriedWork {
    const jobs = [...this.#byKey].flatMap(([key, handler]) =>
      handler.takeQueue().map((job) => ({ ...job, key })),
    );
    return { ledger: this.#ledger.state, jobs };
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
    void this.#store?.close();
  }

  #warnOfRemoved(key: string, name: string): void {
    const { failed, unconfirmed } = this.#ledger.outstanding(this.#context.clock.hostNow(), key);
    const pending = this.#ledger.unfinished.filter((notice) => notice.key === key && isRemoval(notice.type));
    const names = new Set([...failed, ...unconfirmed, ...pending.map(({ member }) => member.name)]);
    if (names.size === 0) return;
    this.#context.log(
      'WARN',
      `Handler '${name}' was removed with outstanding events for ${listed([...names])}. Its list may be wrong, so check it by hand`,
    );
  }

  #keyOf(handler: Handler): string {
    return this.#keys.get(handler) ?? '';
  }

  /** Passes an input to the ledger, and performs its effects. The host's clock is the same after a restart. */
  #run<T>(input: (now: Millis) => T): T {
    const { clock } = this.#context;
    const result = input(clock.hostNow());
    const { deliveries, changes, expired } = this.#ledger.take();
    for (const record of changes) void this.#store?.save(savedMember(record));
    for (const [key, names] of expired)
      this.#context.log(
        'WARN',
        `The failed events of handler '${this.#byKey.get(key)?.spec.name}' for ${listed(names)} have expired, so 'reeve health' no longer reports them. The handler's list may still be wrong; repair it with 'reeve handlers sync'`,
      );
    for (const delivery of deliveries) this.#outbox.push({ ...delivery, cause: 'event' });
    this.#queue();
    for (const watcher of this.#watchers) watcher();
    this.#cancelTimer?.();
    const ms = Math.max(1, this.#ledger.nextDeadline() - clock.hostNow());
    if (Number.isFinite(ms) && !this.#isClosed)
      this.#cancelTimer = clock.after(ms, () => this.#run((now) => this.#ledger.tick(now)));
    return result;
  }

  #queue(): void {
    if (this.#isQueuing) return;
    this.#isQueuing = true;
    for (const { key, ...job } of this.#outbox) {
      const settled = (outcome: RunOutcome | undefined): void =>
        this.#run((now) => this.#ledger.settle(now, job.notices ?? [], outcome?.ok === true));
      this.#byKey.get(key)?.enqueue({ ...job, settled });
    }
    this.#outbox.length = 0;
    this.#isQueuing = false;
  }
}

function subscriberOf(key: string, { spec }: QueuedHandler, self: string): Subscriber {
  return {
    key,
    types: new Set(MEMBER_EVENT_TYPES.filter((type) => matchesAny(spec.filters, { type, members: [] }))),
    selects: (member) => selects(spec.members, member, self),
    timeoutMs: spec.timeoutMs || DEFAULT_HANDLER_LIMITS.timeoutMs,
    isConcurrent: spec.concurrency > 1,
  };
}
