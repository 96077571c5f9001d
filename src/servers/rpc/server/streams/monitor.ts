import { TRACE_LEVELS, type TraceLevel } from '../../../../base/trace.ts';
import type { WireStruct } from '../../protocol.ts';
import { wireText } from '../../wire/codec.ts';
import { STREAM_CAPACITY, type StreamHost } from './event.ts';

/** Parses a log level, ignoring case. Returns undefined if the level is unknown. */
export function parseLogLevel(text: string): TraceLevel | undefined {
  const upper = text.toUpperCase();
  return TRACE_LEVELS.find((level) => level === upper);
}

/**
 * True if the line's log level is unknown or is at least `minimum` (agent.md 4.2). The level is the first `[…]` in the
 * line.
 */
export function passesLevel(line: string, minimum: TraceLevel): boolean {
  const open = line.indexOf('[');
  const close = line.indexOf(']', open);
  if (open < 0 || close < 0) return true;
  const level = TRACE_LEVELS.findIndex((known) => known === line.slice(open + 1, close));
  return level < 0 || level >= TRACE_LEVELS.indexOf(minimum);
}

/** Sends log lines as records of the stream `seq`, until `signal` aborts. The backlog is sent first. */
export async function pumpLogs(
  host: StreamHost,
  seq: bigint,
  minimum: TraceLevel,
  signal: AbortSignal,
): Promise<void> {
  let dropped = 0;
  const onDrop = (line: string): void => {
    if (wanted(line) === undefined || !passesLevel(line, minimum)) return;
    dropped += 1;
    host.dropped('logs');
  };
  for await (const line of host.backend.logs({ signal, capacity: STREAM_CAPACITY, onDrop })) {
    const text = wanted(line);
    if (text === undefined || !passesLevel(text, minimum)) continue;
    // The buffer drops its oldest lines, so all lines lost so far were logged before this line.
    const lost = dropped;
    dropped = 0;
    await host.ready();
    if (signal.aborted) return;
    if (lost > 0) host.record(seq, gapBody(lost));
    host.record(seq, { Log: wireText(text) });
  }
}

/** Builds the record that reports dropped log lines. Serf clients display this record as a log line. */
function gapBody(dropped: number): WireStruct {
  const text = `[WARN] agent.ipc: ${dropped} log lines are missing here: this client reads too slowly`;
  return { Dropped: dropped, Log: text };
}

/**
 * Returns the text of a record. Returns undefined for empty text, because `serf monitor` treats an empty record as the
 * end of the stream.
 */
function wanted(line: string): string | undefined {
  const text = line.endsWith('\n') ? line.slice(0, -1) : line;
  return text === '' ? undefined : text;
}
