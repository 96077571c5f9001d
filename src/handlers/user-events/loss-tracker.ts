import type { RunRecord } from '../../api/handlers.ts';
import { shownHandler } from '../../api/handlers.ts';
import type { Millis } from '../../base/machine.ts';
import type { UserEvent } from '../../events/event.ts';
import { type Cancel, within } from '../../system/platform/clock.ts';
import type { Store, Stores } from '../../system/platform/stores.ts';
import type { Unsaved } from '../../system/platform/writer.ts';
import type { HandlerContext } from '../context.ts';
import type { Handler, QueuedHandler } from '../handler.ts';
import { Losses, type LossReport, type Owner } from './losses.ts';
import {
  countOf,
  isExpired,
  type Loss,
  LostEvents,
  lossesJson,
  lossesOfJson,
  MAX_LOST_NAMES,
} from './lost.ts';
import { type HandlerState, type JournalFile, LostJournal } from './lost-journal.ts';
import { PendingEvents } from './pending.ts';

/**
 * Delays the saves that are not urgent, so that short runs cause no `fsync`. The snapshot syncs an event to disk even later,
 * so the event is normally delivered again after a power failure during this delay.
 */
const SAVE_DELAY_MS: Millis = 250;
/** How long the snapshot waits for the journal. */
const MAX_JOURNAL_WAIT_MS: Millis = 250;

export interface LossStorage {
  readonly stores?: Pick<Stores, 'open' | 'hasDirectory' | 'isRestarted'> | undefined;
  readonly journal?: JournalFile | undefined;
}

/** A received event that the handler has yet to queue. */
export interface BufferedEvent {
  readonly handler: QueuedHandler;
  readonly event: UserEvent;
}

/** Tracks the unfinished and the lost user events, and saves what would be lost if the agent crashed. */
export class LossTracker {
  readonly #context: HandlerContext;
  readonly #losses: Losses;
  readonly #pending = new PendingEvents();
  readonly #buffered: () => readonly BufferedEvent[];
  /** Has the newest loss of each name. Release 1.1.0 advises a rerun of these, so the file never has an overtaken event. */
  readonly #store: Store<Loss[]> | undefined;
  readonly #journal: LostJournal | undefined;
  readonly #hasDisk: boolean;
  #saved: readonly Loss[];
  #cancelSave: Cancel | undefined;
  #isUrgent = false;
  #isClosed = false;

  constructor(
    context: HandlerContext,
    { stores, journal }: LossStorage,
    buffered: () => readonly BufferedEvent[],
  ) {
    const wall = (): number => context.clock.wall();
    this.#context = context;
    this.#buffered = buffered;
    this.#hasDisk = stores?.hasDirectory ?? false;
    this.#store = stores?.open({
      file: 'lost-events.json',
      restartKey: 'lost-events',
      what: 'state',
      subject: 'the unfinished user events',
      consequence: 'they would not be reported after a stop',
      ifUnreadable: "Check 'reeve handlers log' for events that did not succeed.",
      parse: lossesOfJson,
      // A restart saves only the real losses. It passes the queues on, so the unfinished events are not lost.
      current: (isRestart) => {
        const losses = isRestart ? this.#losses.newest.all(wall()) : this.#saved;
        return isRestart || losses.length > 0 ? lossesJson(losses) : undefined;
      },
    });
    this.#saved = this.#store?.initial ?? [];
    this.#journal = journal && new LostJournal(journal, () => this.#journalState(), wall);
    this.#losses = new Losses(
      this.#saved.filter((loss) => !isExpired(loss, wall())),
      this.#journal?.initial ?? new Map(),
      stores?.isRestarted ?? false,
    );
  }

  configure(owners: readonly Owner[]): void {
    this.#losses.configure(owners, this.#context.clock.wall());
    this.#save();
  }

  /** Applies what a crash or release 1.1.0 has left unsaved. Takes a handler's runs from before this start, newest first. */
  adopt({ spec }: Handler, runs: readonly RunRecord[]): void {
    this.#losses.adopt(spec.name, runs, this.#context.clock.wall());
    this.#save();
  }

  arrived({ spec }: Handler, event: UserEvent): void {
    this.#losses.arrived(spec.name, event);
  }

  /** Counts the event as unfinished, until `finished` is called. */
  queued(handler: Handler, event: UserEvent): void {
    // A persistent process that keeps up gets the event at once, and many such events would each cost a write.
    if (handler.spec.kind !== 'persistent' || this.#pending.sizeOf(handler) > 0) this.#hurry(handler);
    this.#pending.add(handler, event);
    this.#saveLater();
  }

  finished(handler: Handler, event: UserEvent, result: 'succeeded' | 'failed' | 'dropped'): void {
    this.#pending.delete(handler, event);
    if (result === 'succeeded') this.#losses.succeeded(handler.spec.name, event);
    else this.#lose(handler, event, result);
    this.#saveSoon();
  }

  missed(handler: Handler, event: UserEvent): void {
    this.#lose(handler, event, 'missed');
    this.#hurry(handler);
    this.#saveLater();
  }

  rerunSucceeded({ spec }: Handler, event: UserEvent): void {
    const isOvertaken = this.#losses.stateOf(spec.name, event) === 'overtaken';
    this.#losses.succeeded(spec.name, event, true);
    // `rerun -all` ends many losses in a row.
    if (isOvertaken) this.#saveLater();
    else this.#saveSoon();
  }

  /** Call this method when a buffer has received a user event. An event that may yet be coalesced is saved later. */
  bufferChanged(): void {
    for (const { handler, event } of this.#hasDisk && !this.#isUrgent ? this.#buffered() : [])
      if (!event.coalesce) this.#hurry(handler);
    this.#saveLater();
  }

  report({ spec }: Handler): LossReport {
    return this.#losses.report(spec.name, this.#context.clock.wall());
  }

  stateOf({ spec }: Handler, event: UserEvent): ReturnType<Losses['stateOf']> {
    return this.#losses.stateOf(spec.name, event);
  }

  hasPending(handler: Handler, name: string): boolean {
    return this.#pending.has(handler, name);
  }

  /** Forgets the handler's lost events whose names match. Returns false if there are none. */
  dismiss({ spec }: Handler, matches: (name: string) => boolean): boolean {
    const wasLost = this.#losses.dismiss(spec.name, matches, this.#context.clock.wall());
    if (wasLost && this.#losses.lists.has(spec.name)) this.#journal?.rewrite();
    this.#save();
    return wasLost;
  }

  async whyUnsaved(): Promise<Unsaved> {
    if (!this.#hasDisk) return undefined;
    const [newest, all] = await Promise.all([this.#store?.whyUnsaved(), this.#journal?.whyUnsaved()]);
    return newest ?? all;
  }

  /**
   * Resolves when the events that the node has just received are in the journal. The snapshot must not count them as
   * received before that, or a crash would lose them without a trace.
   */
  async journaled(): Promise<void> {
    const { clock } = this.#context;
    await new Promise<void>((resolve) => clock.soon(resolve));
    this.#saveUrgent();
    if (this.#journal !== undefined) await within(clock, MAX_JOURNAL_WAIT_MS, this.#journal.written());
  }

  /** Saves the changes that are still being collected. Later changes are saved at once, because the process is about to exit. */
  close(): void {
    this.#isClosed = true;
    this.#save();
    this.#journal?.close();
  }

  #lose({ spec }: Handler, event: UserEvent, cause: Loss['cause']): void {
    const evicted = this.#losses.add({ handler: spec.name, event, cause, at: this.#context.clock.wall() });
    if (evicted === undefined) return;
    this.#context.log(
      'WARN',
      `Handler '${shownHandler(spec.name)}' has lost events of over ${MAX_LOST_NAMES} names, so 'reeve health' no longer reports '${evicted.event.name}'`,
    );
  }

  /** Appends to the journal in the next turn of the event loop, if the handler has a new event for it. */
  #hurry({ spec: { name } }: Handler): void {
    if (this.#isUrgent || !this.#hasDisk || !this.#losses.lists.has(name)) return;
    if (this.#journal?.isFull(name) !== false) return;
    this.#isUrgent = true;
    this.#context.clock.soon(() => this.#saveUrgent());
  }

  #saveUrgent(): void {
    if (this.#isUrgent) this.#journal?.save();
    this.#isUrgent = false;
  }

  #saveSoon(): void {
    if (this.#pending.isEmpty) this.#save();
    else this.#saveLater();
  }

  #saveLater(): void {
    if (this.#isClosed) this.#save();
    else if (this.#hasDisk) this.#cancelSave ??= this.#context.clock.after(SAVE_DELAY_MS, () => this.#save());
  }

  #save(): void {
    if (!this.#hasDisk) return;
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    this.#journal?.save();
    this.#journal?.sync();
    const before = this.#saved;
    const after = this.#newestAfterCrash();
    this.#saved = after;
    if (before.length !== after.length || after.some((loss, at) => !isSame(loss, before[at])))
      void this.#store?.save();
  }

  #newestAfterCrash(): Loss[] {
    const now = this.#context.clock.wall();
    const { newest, lists } = this.#losses;
    const table = new LostEvents();
    for (const loss of newest.all(now)) table.add(loss);
    const buffered = this.#buffered().map(({ handler, event }) => ({ handler, event, all: [event] }));
    for (const { handler, event, all } of [...this.#pending.newest(), ...buffered]) {
      const loss = { handler: handler.spec.name, event, at: now, cause: 'interrupted' } as const;
      // The journal has a named handler's earlier events. Without a count, the file stays the same while a backlog shrinks.
      const details = lists.has(loss.handler) ? { lasting: true } : countOf([...all]);
      if (!newest.isSuperseded(loss)) table.add({ ...loss, ...details });
    }
    return table.all(now);
  }

  #journalState(): Map<string, HandlerState> {
    const buffered = this.#buffered();
    return new Map(
      [...this.#losses.lists].map(([name, list]) => {
        const waiting = buffered
          .filter(({ handler }) => handler.spec.name === name)
          .map(({ event }) => event);
        const unfinished = [...this.#pending.of(name), ...waiting].filter(
          (event) => !this.#losses.isReplaced({ handler: name, event }),
        );
        return [name, { list, unfinished }];
      }),
    );
  }
}

function isSame(a: Loss, b: Loss | undefined): boolean {
  return (
    a.handler === b?.handler &&
    a.event === b.event &&
    a.cause === b.cause &&
    a.earlier === b.earlier &&
    a.lasting === b.lasting
  );
}
