// Tables and wrapped text. Cells and words may be coloured.

import { anyOf } from '../base/regexp.ts';
import { wrapWords } from '../base/wrap.ts';
import type { Screen } from './screen.ts';
import type { Palette } from './style.ts';
import { cells, unbroken } from './style.ts';

/** The space between two columns. */
export const GAP = '  ';

/** Starts a line that continues a row of a table. */
export const BELOW = '    ';

type Rows = readonly (readonly string[])[];

/** Returns one line per row, with the columns aligned and without trailing spaces. */
export function tableLines(rows: Rows): string[] {
  return aligned(rows, cells).map((line) => line.trimEnd());
}

/** Formats a table with a bold heading. */
export function titledTable(titles: readonly string[], rows: Rows, paint: Palette): string {
  return tableLines([titles, ...rows])
    .map((line, at) => (at === 0 ? paint.bold(line) : line))
    .join('\n');
}

/**
 * Formats rows as Serf does, byte for byte (agent.md 15.1). Cells are trimmed and kept on one line, their width is their number of
 * characters, and a line whose last cell is empty keeps its trailing spaces.
 */
export function serfTable(rows: Rows): string {
  const trimmed = rows.map((row) => row.map((cell) => unbroken(cell.trim())));
  return aligned(trimmed, characterCount).join('\n');
}

function characterCount(text: string): number {
  let count = 0;
  for (const _character of text) count += 1;
  return count;
}

/** The position at which a further column would start after these rows. */
export function nextColumnAt(rows: Rows): number {
  return columnWidths(rows, cells).reduce((sum, width) => sum + width + GAP.length, 0);
}

/** Matches a word, a quoted phrase, or the command after a colon. */
const UNBREAKABLE = new RegExp(
  anyOf(
    String.raw`(?<=: )(?:sudo|reeve|\w+ctl) .*`, // the command in "Next: systemctl reload reeve"
    '(?<=(?:run|see): ).+', // the command in "run: ip address"
    String.raw`\(?'[^']*'[^ ]*`, // a quoted phrase with its punctuation: ('reeve health'),
    '[^ ]+', // a word
  ),
  'g',
);

/** Wraps text at its spaces into lines of at most `width` cells. A command is never split, so it may exceed that width. */
export function wrap(text: string, width: number): string[] {
  return wrapWords(text.match(UNBREAKABLE) ?? [], width, cells);
}

/** Wraps a line that is wider than `width`, and indents its continuation lines. */
export function wrapHanging(line: string, width: number): string[] {
  if (cells(line) <= width) return [line];
  const [start = ''] = /^ *(?:[-|] )?/.exec(line) ?? [];
  const indent = start.replace('-', ' ') || GAP;
  return wrap(line.slice(start.length), width - indent.length).map(
    (part, at) => (at === 0 ? start : indent) + part,
  );
}

/** The width at which to wrap output. Output to a pipe or a file is never wrapped. */
export function wrapWidth(screen: Screen): number {
  return screen.interactive ? screen.size().columns : Number.POSITIVE_INFINITY;
}

interface FittedTable {
  /** The titles and the rows, with only the columns that fit. */
  readonly kept: Rows;
  /** For each row, the lines that show its other cells as `title: value`. */
  readonly below: Rows;
}

/** Moves the columns that do not fit in `width` to lines below each row. */
export function fitColumns(titles: readonly string[], rows: Rows, width: number): FittedTable {
  const all = [titles, ...rows];
  const firstColumns = (count: number): Rows => all.map((row) => row.slice(0, count));
  let count = titles.length;
  while (count > 1 && nextColumnAt(firstColumns(count)) - GAP.length > width) count -= 1;
  const below = rows.map((row) => {
    const moved = row.flatMap((cell, at) =>
      at < count || cell === '' ? [] : [`${titles[at]?.toLowerCase()}: ${cell}`],
    );
    const listed = moved.map((text, at) => (at < moved.length - 1 ? `${text},` : text));
    return wrapWords(listed, width - BELOW.length, cells).flatMap((line) => wrapHanging(BELOW + line, width));
  });
  return { kept: firstColumns(count), below };
}

function aligned(rows: Rows, widthOf: (cell: string) => number): string[] {
  const widths = columnWidths(rows, widthOf);
  const padded = (cell: string, column: number): string =>
    cell + ' '.repeat((widths[column] ?? 0) - widthOf(cell));
  return rows.map((row) =>
    row.map((cell, at) => (at === row.length - 1 ? cell : padded(cell, at))).join(GAP),
  );
}

function columnWidths(rows: Rows, widthOf: (cell: string) => number): readonly number[] {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [column, cell] of row.entries()) widths[column] = Math.max(widths[column] ?? 0, widthOf(cell));
  }
  return widths;
}
