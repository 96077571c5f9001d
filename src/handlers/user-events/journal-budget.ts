// Fits the lists of all handlers into one file. Each list has its own limits, but the number of handlers has none.

import type { UserEvent } from '../../events/event.ts';
import {
  countsJson,
  type Entry,
  type EntryState,
  eventFields,
  type JournalRecord,
  type SharedEntry,
} from './journal-records.ts';
import { addCount, type Counts } from './lost.ts';

/** An upper bound for the JSON of an entry without its event. */
const STATE_BYTES = 100;

export type Entries = ReadonlyMap<UserEvent, EntryState>;
type Listing = Pick<JournalRecord, 'added' | 'shared' | 'omitted'>;

interface Listed {
  readonly fields: ReturnType<typeof eventFields>;
  readonly bytes: number;
  /** The number of lists that have the event. */
  holders: number;
  /** The first entry that has been written for the event. */
  firstId?: number;
}

/**
 * Returns the fields of each list's record. If the lists exceed `maxBytes`, an event is written only once for all handlers.
 * If that is not enough, the oldest events of each name are only counted.
 */
export function listingsWithin(maxBytes: number, lists: readonly Entries[]): Listing[] {
  const events = new Map<UserEvent, Listed>();
  let plainBytes = 0;
  for (const event of lists.values().flatMap((entries) => entries.keys())) {
    const listed = events.getOrInsertComputed(event, measured);
    listed.holders += 1;
    plainBytes += STATE_BYTES + listed.bytes;
  }
  const isShared = plainBytes > maxBytes;
  if (isShared) dropOldest(events, maxBytes);
  return lists.map((entries) => listingOf(entries, events, isShared));
}

function measured(event: UserEvent): Listed {
  const fields = eventFields(event);
  return { fields, bytes: Buffer.byteLength(JSON.stringify(fields)), holders: 0 };
}

/** Keeps the newest event of every name, then the second newest, and so on. */
function dropOldest(events: Map<UserEvent, Listed>, maxBytes: number): void {
  const ranked = [...Map.groupBy(events, ([{ name }]) => name).values()].flatMap((named) =>
    named.sort(([a], [b]) => b.ltime - a.ltime).map(([event, listed], rank) => ({ event, listed, rank })),
  );
  let bytes = 0;
  for (const { event, listed } of ranked.sort((a, b) => a.rank - b.rank)) {
    bytes += listed.bytes + STATE_BYTES * listed.holders;
    if (bytes > maxBytes) events.delete(event);
  }
}

function listingOf(entries: Entries, events: ReadonlyMap<UserEvent, Listed>, isShared: boolean): Listing {
  const added: Entry[] = [];
  const shared: SharedEntry[] = [];
  const unlisted: Counts = new Map();
  const overflow: Counts = new Map();
  for (const [event, state] of entries) {
    const listed = events.get(event);
    if (listed === undefined) addCount(state.cause === undefined ? overflow : unlisted, event.name, 1);
    else if (isShared && listed.firstId !== undefined) shared.push({ ...state, sameAs: listed.firstId });
    else {
      listed.firstId = state.id;
      added.push({ ...state, ...listed.fields });
    }
  }
  const omitted = { unlisted: countsJson(unlisted), overflow: countsJson(overflow) };
  return {
    added,
    ...(shared.length > 0 && { shared }),
    ...(unlisted.size + overflow.size > 0 && { omitted }),
  };
}
