// Serves the history as a list or as a live stream of server-sent events.

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { type EventList, HISTORY_TYPES, type HistoryEntry } from '../../api/history.ts';
import { parseDuration } from '../../base/duration.ts';
import { CodedError } from '../../base/errors.ts';
import { jsonText } from '../../base/text.ts';
import { type History, type HistoryFilter, passes } from '../../runtime/history/reader.ts';
import { repeat } from '../../system/timers.ts';

/** The number of entries returned if the request has no limit. */
const DEFAULT_LIMIT = 1_000;

/**
 * The maximum number of entries buffered for a slow client. If the buffer overflows, the client catches up from the
 * stored history.
 */
const BUFFERED = 1_000;

/** The interval between heartbeats. Heartbeats let a client detect a dead agent even when no events occur. */
export const HEARTBEAT_MS = 2_000;

/** The number of entries per write. */
const BATCH = 200;

export type Search = Readonly<Record<string, string>>;

/**
 * Parses the parameters `after`, `since` (a time or a duration), `node`, `type` (comma-separated) and `limit`.
 *
 * @throws CodedError `ERR_HTTP_QUERY`
 */
export function filterOf(search: Search, now: Date): HistoryFilter {
  const { node, type } = search;
  const types = type?.split(',');
  const unknown = types?.find((text) => !HISTORY_TYPES.some((known) => known === text));
  if (unknown !== undefined)
    throw invalidParameter('type', unknown, `use one or more of ${HISTORY_TYPES.join(', ')}`);
  return {
    after: numberOf('after', search['after']),
    since: timeOf(search['since'], now),
    node: node === undefined ? undefined : (name) => name === node,
    types,
    limit: numberOf('limit', search['limit']),
  };
}

/** The newest entries that match the filter. */
export function eventList(history: History, filter: HistoryFilter): EventList {
  const events = history.entries({ ...filter, limit: filter.limit ?? DEFAULT_LIMIT });
  return { first: history.first, last: history.last, events };
}

/**
 * Streams history entries until the client disconnects. If `filter.after` is set, the entries after that id are
 * replayed first, so that a reconnecting client misses none. A `gap` event reports entries that are no longer retained.
 */
export async function streamEvents(
  response: ServerResponse,
  history: History,
  filter: HistoryFilter,
): Promise<void> {
  const gone = new AbortController();
  response.once('close', () => gone.abort());
  // `x-accel-buffering` stops nginx from buffering the response. Buffering would delay events indefinitely.
  response.writeHead(200, { 'content-type': 'text/event-stream; charset=utf-8', 'x-accel-buffering': 'no' });
  const seen = filter.after ?? (filter.since === undefined ? history.last : 0);
  // Entry ids are derived from the clock. If the clock was set back, new entries may have lower ids than the client's
  // last id. The stream must not skip those entries.
  let last = Math.min(seen, history.last);
  let isBehind = last < history.last;
  const entries = history.follow({
    capacity: BUFFERED,
    signal: gone.signal,
    onDrop: () => {
      isBehind = true;
    },
  });
  const send = async (text: string): Promise<void> => {
    if (!response.write(text)) await once(response, 'drain', { signal: gone.signal });
  };
  const catchUp = async (): Promise<void> => {
    while (isBehind) {
      isBehind = false;
      if (last > 0 && last < history.first) await send(gapText(last));
      const missed = history.entries({ ...filter, after: last });
      for (let at = 0; at < missed.length; at += BATCH) {
        await send(
          missed
            .slice(at, at + BATCH)
            .map(eventText)
            .join(''),
        );
      }
      last = missed.at(-1)?.id ?? last;
    }
  };
  repeat(() => response.writableNeedDrain || response.write(':\n\n'), HEARTBEAT_MS, gone.signal);
  try {
    await send(':\n\n');
    if (seen > last) await send(gapText(seen));
    // The id lets a client resume from here, even if no entry reaches it before it is disconnected.
    await send(`id: ${last}\n\n`);
    await catchUp();
    for await (const entry of entries) {
      if (isBehind) await catchUp();
      else if (passes(entry, { ...filter, after: last })) await send(eventText(entry));
      last = Math.max(last, entry.id);
    }
    response.end();
  } catch (error) {
    if (!gone.signal.aborted) throw error;
  }
}

function gapText(after: number): string {
  return `event: gap\ndata: {"after":${after}}\n\n`;
}

function eventText(entry: HistoryEntry): string {
  return `id: ${entry.id}\ndata: ${jsonText(entry)}\n\n`;
}

function numberOf(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw invalidParameter(name, text, 'use a whole number');
}

function timeOf(text: string | undefined, now: Date): string | undefined {
  if (text === undefined) return undefined;
  const time = /^\d{4}-/.test(text) ? Date.parse(text) : now.getTime() - agoOf(text);
  if (Math.abs(time) < 8.64e15 && !text.startsWith('-')) return new Date(time).toISOString();
  throw invalidParameter(
    'since',
    text,
    'use a time such as 2026-12-22T20:00:00Z, or a duration before now such as 6h',
  );
}

function agoOf(text: string): number {
  try {
    return parseDuration(text);
  } catch {
    return Number.NaN;
  }
}

function invalidParameter(name: string, text: string, next: string): CodedError {
  return new CodedError('ERR_HTTP_QUERY', `${name}=${text} is invalid: ${next}`);
}
