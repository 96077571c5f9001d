import { createParser } from 'eventsource-parser';
import type { HistoryEntry } from '../../../api/history.ts';
import { request } from './api.ts';

/** The stream counts as dead after this long without data. The agent sends a heartbeat every 2 seconds. */
const SILENCE_MS = 7_000;

/**
 * Passes entries newer than `id` to the `take` callback, until the connection closes or the stream reports a gap.
 * A heartbeat passes an empty list.
 * Rejects if the agent falls silent or `signal` aborts. Uses a plain request, because `EventSource` cannot send a token.
 */
export async function follow(
  id: number,
  take: (entries: readonly HistoryEntry[]) => void,
  signal: AbortSignal,
): Promise<void> {
  const ended = new AbortController();
  const giveUp = (): void => ended.abort(new Error('the agent is not responding'));
  signal.throwIfAborted();
  signal.addEventListener('abort', () => ended.abort(signal.reason));
  let timer = setTimeout(giveUp, SILENCE_MS);
  let entries: HistoryEntry[] = [];
  let isComplete = true;
  const parser = createParser({
    onEvent: ({ event, data }) => {
      if (event === 'gap') isComplete = false;
      else entries.push(JSON.parse(data) as HistoryEntry);
    },
  });
  try {
    const { body } = await request(`v1/events?after=${id}`, 'text/event-stream', ended.signal);
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
    while (isComplete && reader !== undefined) {
      const { done, value } = await reader.read();
      if (done) return;
      clearTimeout(timer);
      timer = setTimeout(giveUp, SILENCE_MS);
      parser.feed(value);
      take(entries);
      entries = [];
    }
  } finally {
    clearTimeout(timer);
    ended.abort();
  }
}
