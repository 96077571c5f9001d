import type { RunRecord } from '../../api/handlers.ts';
import type { UserEvent } from '../../events/event.ts';
import { eventOfRecord } from '../input/event-json.ts';
import { MAX_FAILURE_AGE_MS } from '../member-events/ledger/marks.ts';
import { byTime, isLossOf, type Loss, LostEvents } from './lost.ts';
import type { SavedState } from './lost-journal.ts';
import { addCount, type Counts, hasSamePayload, LostList } from './lost-list.ts';

/** A handler's lost events, each part oldest first. */
export interface LossReport {
  /** The events that no later event of their name has overtaken. Only these are safe to rerun for every handler. */
  readonly newest: readonly Loss[];
  readonly overtaken: readonly Loss[];
  readonly unlisted: ReadonlyMap<string, number>;
}

/** A handler that can lose user events. */
export interface Owner {
  readonly name: string;
  /** False for an entry of `event_handlers`, which keeps only its newest loss of each name, for 24 hours. */
  readonly isNamed: boolean;
  readonly skipsStale: boolean;
  /** True if the handler may be a removed one after an edit, and takes events of this name. */
  readonly inherits: (event: string) => boolean;
}

/** The rules for lost user events (docs/protocol/handlers.md): when a loss begins, who owns it, and when it ends. */
export class Losses {
  readonly newest = new LostEvents();
  /** The list of each named handler. */
  readonly lists = new Map<string, LostList>();
  /** The events that the previous process left unfinished, until `adopt` has seen them. */
  readonly #interrupted = new Map<string, readonly Loss[]>();

  /** After a restart, the unfinished events are not lost, because the queues have been passed on. */
  constructor(newest: readonly Loss[], journal: ReadonlyMap<string, SavedState>, isRestarted: boolean) {
    for (const loss of newest) this.newest.add(loss);
    for (const [handler, { list, interrupted, overflow }] of journal) {
      this.lists.set(handler, list);
      if (isRestarted) continue;
      for (const [name, count] of overflow) addCount(list.unlisted, name, count);
      for (const loss of interrupted) list.add(loss);
      this.#interrupted.set(handler, interrupted);
    }
  }

  configure(owners: readonly Owner[], now: number): void {
    const names = new Set(owners.map(({ name }) => name));
    const lists = new Map(this.lists);
    const removed = [...lists].filter(([name]) => !names.has(name)).map(([, list]) => list);
    const newest = this.newest.all(now);
    this.lists.clear();
    for (const owner of owners) {
      if (owner.isNamed) this.lists.set(owner.name, listFor(owner, lists.get(owner.name), removed));
      for (const loss of newest)
        if (loss.handler === owner.name || (!names.has(loss.handler) && owner.inherits(loss.event.name)))
          this.#assign(loss, owner);
    }
    this.newest.keepOnly(names);
  }

  /** Gives a newest loss to its owner. It may be missing from the list, because release 1.1.0 or another handler had it. */
  #assign(loss: Loss, { name: handler, isNamed }: Owner): void {
    const { event, cause, at, earlier = 0, lasting = false } = loss;
    if (handler !== loss.handler || lasting !== isNamed)
      this.newest.add({ ...loss, handler, lasting: isNamed });
    const list = this.lists.get(handler);
    if (list === undefined) return;
    const isListed = (list.find(event)?.event.ltime ?? -1) >= event.ltime;
    if (!isListed && list.list({ handler, event, cause, at })) addCount(list.unlisted, event.name, -1);
    // The earlier events have only been counted. If this event has no payload, they are probably the same as this one.
    if (lasting || list.skipsStale || !event.payload?.length) return;
    const listed = list.losses.filter((other) => other.event.name === event.name).length;
    const uncounted = earlier + 1 - listed - (list.unlisted.get(event.name) ?? 0);
    if (uncounted > 0) addCount(list.unlisted, event.name, uncounted);
  }

  arrived(handler: string, event: UserEvent): void {
    this.newest.arrived(handler, event);
    this.lists.get(handler)?.arrived(event);
  }

  /** Returns a loss of an entry of `event_handlers` that had to be evicted, if any. */
  add(loss: Loss): Loss | undefined {
    const list = this.lists.get(loss.handler);
    if (list === undefined) return this.newest.add(loss);
    if (!this.isReplaced(loss)) list.add(loss);
    this.newest.add({ ...loss, lasting: true });
    return undefined;
  }

  /** True if the handler sets `skip_stale`, and has completed a newer event of the name. */
  isReplaced(loss: Pick<Loss, 'handler' | 'event'>): boolean {
    return this.lists.get(loss.handler)?.skipsStale === true && this.newest.isSuperseded(loss);
  }

  succeeded(handler: string, event: UserEvent, isRerun = false): void {
    const list = this.lists.get(handler);
    const newest = this.newest.get(handler, event.name);
    this.newest.succeeded(handler, event);
    if (list === undefined) return;
    const isLate = isRerun || event.stale === true;
    if (isLossOf(newest, event) && list.find(event) === undefined) addCount(list.unlisted, event.name, -1);
    if (isLate && newest !== undefined && hasSamePayload(newest.event, event))
      this.newest.dismiss(handler, event.name);
    list.succeeded(event, isLate);
  }

  /** Applies what a crash or release 1.1.0 has left unsaved. Takes a handler's runs from before this start, newest first. */
  adopt(handler: string, runs: readonly RunRecord[], now: number): void {
    this.#adoptFailure(runs, now);
    const interrupted = new Set(this.#interrupted.get(handler));
    this.#interrupted.delete(handler);
    // The journal is saved first, so it may have a later event of the name.
    for (const loss of this.lists.get(handler)?.losses ?? []) {
      const known = this.newest.get(handler, loss.event.name);
      if (known === undefined || known.event.ltime >= loss.event.ltime) continue;
      if (interrupted.has(loss) || loss.at >= known.at) this.newest.add({ ...loss, lasting: true });
    }
    for (const run of runs) this.#adoptSuccess(run);
  }

  #adoptFailure([run, ...earlier]: readonly RunRecord[], now: number): void {
    if (run?.cause !== 'event' || (run.state !== 'failed' && run.state !== 'interrupted')) return;
    const event = eventOfRecord(run);
    const at = Date.parse(run.started);
    if (event?.type !== 'user' || event.stale || run.dismissed || now - at >= MAX_FAILURE_AGE_MS) return;
    // If the loss of a later event is saved, this run is already listed or counted.
    const known = this.newest.get(run.handler, event.name);
    if (known !== undefined && known.event.ltime >= event.ltime && !isLossOf(known, event)) return;
    // A retry can fail after a newer event has succeeded.
    const isSuperseded = earlier
      .map(completedEvent)
      .some((other) => other?.name === event.name && other.ltime > event.ltime);
    if (isSuperseded) return;
    const loss = { handler: run.handler, event, cause: run.state, at };
    const list = this.lists.get(run.handler);
    list?.list(loss);
    this.newest.add(list === undefined ? loss : { ...loss, lasting: true });
  }

  #adoptSuccess(run: RunRecord): void {
    const event = completedEvent(run);
    if (event === undefined) return;
    const endedAt = Date.parse(run.started) + (run.duration_ms ?? 0);
    const isEarlier = (loss: Loss | undefined): boolean => loss !== undefined && loss.at < endedAt;
    const list = this.lists.get(run.handler);
    if (isEarlier(list?.find(event))) list?.succeeded(event);
    if (isEarlier(this.newest.get(run.handler, event.name))) this.newest.succeeded(run.handler, event);
  }

  report(handler: string, now: number): LossReport {
    const newest = this.newest
      .all(now)
      .filter((loss) => loss.handler === handler)
      .sort(byTime);
    const list = this.lists.get(handler);
    if (list === undefined) return { newest, overtaken: [], unlisted: new Map() };
    const listed = newest.map(({ event }) => list.find(event));
    const unlisted: Counts = new Map(list.unlisted);
    for (const [at, { event }] of newest.entries())
      if (listed[at] === undefined) addCount(unlisted, event.name, -1);
    return {
      // The list reports the earlier events, and keeps the cause `missed` through a rollback.
      newest: newest.map((loss, at) => {
        const cause = isLossOf(listed[at], loss.event) ? listed[at]?.cause : undefined;
        return { ...loss, earlier: 0, cause: cause ?? loss.cause };
      }),
      overtaken: list.losses.filter((loss) => !listed.includes(loss)).sort(byTime),
      unlisted,
    };
  }

  /** Returns whether the event is lost, and whether it is the newest of its name. */
  stateOf(handler: string, event: UserEvent): 'newest' | 'overtaken' | undefined {
    if (isLossOf(this.newest.get(handler, event.name), event)) return 'newest';
    return isLossOf(this.lists.get(handler)?.find(event), event) ? 'overtaken' : undefined;
  }

  /** Forgets the handler's lost events whose names match. Returns false if there are none. */
  dismiss(handler: string, matches: (name: string) => boolean, now: number): boolean {
    const newest = this.report(handler, now).newest.filter(({ event }) => matches(event.name));
    for (const { event } of newest) this.newest.dismiss(handler, event.name);
    const wasListed = this.lists.get(handler)?.dismiss(matches) ?? false;
    return wasListed || newest.length > 0;
  }
}

/** Returns the owner's list, with what it inherits from the lists of removed handlers. */
function listFor(owner: Owner, own: LostList | undefined, removed: readonly LostList[]): LostList {
  const list =
    own !== undefined && own.skipsStale === owner.skipsStale ? own : new LostList(owner.skipsStale);
  for (const source of own === undefined || own === list ? removed : [own, ...removed]) {
    // Setting `skip_stale` ends the overtaken losses. The caller lists the newest ones again.
    if (owner.skipsStale && !source.skipsStale) continue;
    const takes = (event: string): boolean => source === own || owner.inherits(event);
    for (const [name, count] of source.unlisted) if (takes(name)) addCount(list.unlisted, name, count);
    for (const loss of source.losses) if (takes(loss.event.name)) list.add({ ...loss, handler: owner.name });
  }
  return list;
}

function completedEvent(run: RunRecord): UserEvent | undefined {
  const event = run.state === 'ok' && run.cause !== 'test' ? eventOfRecord(run) : undefined;
  return event?.type === 'user' ? event : undefined;
}
