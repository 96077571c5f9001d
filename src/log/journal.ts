import { fstatSync } from 'node:fs';
import type { TraceLevel } from '../base/trace.ts';

/** Where standard output is systemd's journal, lines say how severe they are in front; the journal takes that off. */

/** Levels as those of the journal. */
const PRIORITIES = { TRACE: 7, DEBUG: 7, INFO: 6, WARN: 4, ERR: 3 } as const satisfies Readonly<
  Record<TraceLevel, number>
>;

/** A line of this level for the journal, `<4>` in front of a warning; it takes each newline for the end of an entry. */
export function journalLine(level: TraceLevel, line: string): string {
  const priority = `<${PRIORITIES[level]}>`;
  return `${priority}${line.replaceAll('\n', `\n${priority}`)}`;
}

/**
 * True where standard output is the journal itself: the variable is inherited by everything below a service, so it is
 * the file that counts.
 *
 * @param stream `JOURNAL_STREAM`, the file's device and inode
 */
export function isJournal(stream: string | undefined, descriptor = 1): boolean {
  if (stream === undefined) return false;
  try {
    const { dev, ino } = fstatSync(descriptor);
    return stream === `${dev}:${ino}`;
  } catch {
    return false;
  }
}
