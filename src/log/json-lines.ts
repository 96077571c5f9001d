import { pino } from 'pino';
import type { TraceLevel } from '../base/trace.ts';

/** Our levels as pino wants them, in lower case: the higher, the more severe. */
const LEVELS = { trace: 10, debug: 20, info: 30, warn: 40, err: 50 } as const satisfies Readonly<
  Record<Lowercase<TraceLevel>, number>
>;

/** Makes a line of JSON without its end: `level`, `time`, what `details` has, `msg`. */
export type JsonLine = (level: TraceLevel, details: object, msg: string) => string;

/** The log as JSON, written by pino. Loaded only where it is asked for: it would be a third of every other start. */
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
    // JSON escapes the older control characters only.
    return line.replace(/\p{Cc}/gu, (found) => `\\u00${found.charCodeAt(0).toString(16)}`);
  };
}
