import type { Millis } from '../../base/machine.ts';
import { escapeForTerminal } from '../../base/terminal-escape.ts';
import type { TraceLevel, TraceRecord } from '../../base/trace.ts';

/**
 * The maximum number of log lines of one kind per time window, by level. The debug levels allow many more lines, but
 * not enough to fill the disk.
 */
const LINES_PER_WINDOW = { TRACE: 1000, DEBUG: 1000, INFO: 1000, WARN: 20, ERR: 20 } as const;
const WINDOW_MS = 10_000;
/**
 * The burst limit for INFO lines. The limit is high enough to log every member event when a large cluster
 * joins at once.
 */
const INFO_BURST = 10_000;

interface Kind {
  readonly record: TraceRecord;
  /**
   * `limit` is the number of lines allowed in a burst. `perWindow` is the number allowed per window after the burst.
   */
  readonly limit: number;
  readonly perWindow: number;
  since: Millis;
  /** The number of lines that count against the limit. After each window, this number is reduced by `perWindow`. */
  lines: number;
  suppressed: number;
}

/**
 * Rate-limits the log, so that hostile or broken peers cannot fill the disk. Each kind of warning has its own limit.
 * Lines beyond a limit are counted instead of written. Member events (INFO) have a much higher limit.
 */
export class LogRateLimiter {
  readonly #kinds: Readonly<Record<TraceLevel, Map<string, Kind>>> = {
    TRACE: new Map(),
    DEBUG: new Map(),
    INFO: new Map(),
    WARN: new Map(),
    ERR: new Map(),
  };
  /** The end of the earliest window in which lines were suppressed. */
  #dueAt: Millis = Number.POSITIVE_INFINITY;

  /** True when the record should be written. */
  admits(now: Millis, record: TraceRecord): boolean {
    const { level, source, message, text } = record;
    // Group records by `message`. The exception is a record without `text`. The `message` of such a record
    // contains variable details, so the record is grouped by source.
    const key = text === undefined ? source : message;
    const kinds = this.#kinds[level];
    let kind = kinds.get(key);
    if (kind === undefined) {
      const perWindow = LINES_PER_WINDOW[level];
      const limit = level === 'INFO' ? INFO_BURST : perWindow;
      kind = { record, limit, perWindow, since: now, lines: 0, suppressed: 0 };
      kinds.set(key, kind);
    }
    if (kind.suppressed === 0 && now - kind.since >= WINDOW_MS) refill(now, kind);
    if (kind.lines < kind.limit) {
      kind.lines += 1;
      return true;
    }
    if (kind.suppressed === 0) this.#dueAt = Math.min(this.#dueAt, kind.since + WINDOW_MS);
    kind.suppressed += 1;
    return false;
  }

  /** For each kind of line whose time window has ended, returns the number of suppressed lines and resets that number. */
  takeSuppressed(now: Millis): readonly { readonly record: TraceRecord; readonly count: number }[] {
    if (now < this.#dueAt) return [];
    this.#dueAt = Number.POSITIVE_INFINITY;
    const over: { readonly record: TraceRecord; readonly count: number }[] = [];
    for (const kind of Object.values(this.#kinds).flatMap((kinds) => [...kinds.values()])) {
      if (kind.suppressed === 0) continue;
      if (now < kind.since + WINDOW_MS) {
        this.#dueAt = Math.min(this.#dueAt, kind.since + WINDOW_MS);
        continue;
      }
      over.push({ record: kind.record, count: kind.suppressed });
      refill(now, kind);
      kind.suppressed = 0;
    }
    return over;
  }
}

function refill(now: Millis, kind: Kind): void {
  const windows = Math.floor((now - kind.since) / WINDOW_MS);
  kind.lines = Math.max(0, kind.lines - windows * kind.perWindow);
  kind.since = now;
}

/** Formats a date in local time, using Go's layout `2006/01/02 15:04:05`. */
export function logTime(date: Date): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  const day = `${date.getFullYear()}/${two(date.getMonth() + 1)}/${two(date.getDate())}`;
  return `${day} ${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`;
}

/** Formats a line such as `2026/11/20 20:17:46 [INFO] agent: text` (agent.md 11). */
export function logLine(time: string, level: TraceLevel, source: string, text: string): string {
  return `${time} [${level}] ${source}: ${visible(text)}`;
}

/**
 * The maximum length of a log line that contains text from a peer. A name can have 60,000 characters, so this limit is
 * needed to bound the memory of the ring buffer.
 */
export const QUOTING_LINE_CHARS = 2048;

/** Fast path: nearly all lines contain only printable ASCII. */
const PRINTABLE = /^[ -~]*$/;

/** Reduces text to one line of limited length, so that a peer cannot forge log lines or fill the log. */
export function oneLine(text: string): string {
  const shown = text.length > QUOTING_LINE_CHARS ? `${text.slice(0, QUOTING_LINE_CHARS)}…` : text;
  return PRINTABLE.test(shown) ? shown : shown.replaceAll('\r', '\\r').replaceAll('\n', '\\n');
}

function visible(text: string): string {
  if (PRINTABLE.test(text)) return text;
  const shown = escapeForTerminal(text);
  return shown.endsWith('\n') ? shown.slice(0, -1) : shown;
}
