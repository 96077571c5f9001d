import { pino } from 'pino';
import type { TraceLevel } from '../../base/trace.ts';

/** The log levels in pino's format: lowercase, with higher numbers for more severe levels. */
const LEVELS = { trace: 10, debug: 20, info: 30, warn: 40, err: 50 } as const satisfies Readonly<
  Record<Lowercase<TraceLevel>, number>
>;

/** Formats a JSON line, without a newline: `level`, `time`, the fields of `details`, and `msg`. */
export type JsonLine = (level: TraceLevel, details: object, msg: string) => string;

/**
 * Creates a formatter for JSON log lines, using pino. This module is loaded only on demand, because loading pino would
 * take a third of the startup time.
 */
export function jsonLines(now: () => Date): JsonLine {
  let line = '';
  const logger = pino(
    {
      level: 'trace',
      customLevels: LEVELS,
      useOnlyCustomLevels: true,
      base: null,
      timestamp: () => `,"time":"${now().toISOString()}"`,
      formatters: { level: (level) => ({ level: level.toUpperCase() }) },
    },
    {
      write: (chunk) => {
        line = chunk.trimEnd();
      },
    },
  );
  return (level, details, msg) => {
    logger[level.toLowerCase() as Lowercase<TraceLevel>](details, msg);
    // Escape the remaining control characters. JSON itself escapes only U+0000 to U+001F.
    return line.replace(/\p{Cc}/gu, (found) => `\\u00${found.charCodeAt(0).toString(16)}`);
  };
}
