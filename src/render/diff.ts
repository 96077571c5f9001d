/** Unchanged lines shown around a change. */
const CONTEXT_LINES = 3;

/** With more edits than this, everything between the first and the last difference is shown as one change. */
const MAX_EDITS = 1_000;

interface Edit {
  readonly kind: ' ' | '-' | '+';
  readonly line: string;
}

/**
 * The difference between two texts as `diff -u` prints it; empty when there is none. It also shows a missing newline at the
 * end.
 */
export function unifiedDiff(path: string, before: string | undefined, after: string): string {
  if (before === after) return '';
  const edits = editsBetween(linesOf(before ?? ''), linesOf(after));
  const head = [`--- ${before === undefined ? '/dev/null' : path}`, `+++ ${path}`];
  return [...head, ...hunksOf(edits)].join('\n');
}

function linesOf(text: string): readonly string[] {
  if (text === '') return [];
  const lines = text.split('\n');
  const last = lines.pop();
  return last === '' || last === undefined ? lines : [...lines, `${last}\n\\ No newline at end of file`];
}

function editsBetween(before: readonly string[], after: readonly string[]): readonly Edit[] {
  let start = 0;
  while (start < before.length && start < after.length && before[start] === after[start]) start += 1;
  let end = 0;
  const available = Math.min(before.length, after.length) - start;
  while (end < available && before[before.length - 1 - end] === after[after.length - 1 - end]) end += 1;
  return [
    ...before.slice(0, start).map(same),
    ...shortestEdits(before.slice(start, before.length - end), after.slice(start, after.length - end)),
    ...before.slice(before.length - end).map(same),
  ];
}

function same(line: string): Edit {
  return { kind: ' ', line };
}

/** A path of edits: its last edit, and the equal lines after it. */
interface Path {
  readonly before: Path | undefined;
  readonly edit: Edit | undefined;
  /** Places in the old text where the same lines begin and end. */
  readonly from: number;
  readonly to: number;
}

/** The fewest insertions and deletions (Myers 1986), found greedily by their number. */
function shortestEdits(a: readonly string[], b: readonly string[]): readonly Edit[] {
  const paths = new Map<number, Path>();
  for (let d = 0; d <= Math.min(MAX_EDITS, a.length + b.length); d += 1) {
    for (let k = -d; k <= d; k += 2) {
      const path = extended(paths.get(k - 1), paths.get(k + 1), k, a, b);
      if (path.to === a.length && path.to - k === b.length) return editsOf(path, a);
      paths.set(k, path);
    }
  }
  return [...a.map((line): Edit => ({ kind: '-', line })), ...b.map((line): Edit => ({ kind: '+', line }))];
}

/**
 * Enters diagonal `k` from the neighbour that has come further: `left` by a line less of the old text, `right` by one more of
 * the new.
 */
function extended(
  left: Path | undefined,
  right: Path | undefined,
  k: number,
  a: readonly string[],
  b: readonly string[],
): Path {
  const isInserted = left === undefined || (right !== undefined && left.to < right.to);
  const before = isInserted ? right : left;
  const from = (before?.to ?? 0) + (isInserted ? 0 : 1);
  let to = from;
  while (to < a.length && to - k < b.length && a[to] === b[to - k]) to += 1;
  const edit: Edit = isInserted
    ? { kind: '+', line: b[from - k - 1] ?? '' }
    : { kind: '-', line: a[from - 1] ?? '' };
  return { before, edit: before && edit, from, to };
}

/** Walks the way back. */
function editsOf(last: Path, a: readonly string[]): readonly Edit[] {
  const parts: (readonly Edit[])[] = [];
  for (let path: Path | undefined = last; path !== undefined; path = path.before) {
    const { edit, from, to } = path;
    parts.push([...(edit === undefined ? [] : [edit]), ...a.slice(from, to).map(same)]);
  }
  return parts.reverse().flat();
}

/** Changes with a few lines around them. Changes that are close together are in one hunk. */
function hunksOf(edits: readonly Edit[]): readonly string[] {
  const hunks: { readonly before: number; readonly after: number; readonly edits: Edit[] }[] = [];
  let before = 1;
  let after = 1;
  let quiet = Number.POSITIVE_INFINITY;
  let wasShown = false;
  edits.forEach((edit, at) => {
    const isNear = edits.slice(at, at + CONTEXT_LINES + 1).some(({ kind }) => kind !== ' ');
    quiet = edit.kind === ' ' ? quiet + 1 : 0;
    const isShown = isNear || quiet <= CONTEXT_LINES;
    if (isShown && !wasShown) hunks.push({ before, after, edits: [] });
    if (isShown) hunks.at(-1)?.edits.push(edit);
    wasShown = isShown;
    if (edit.kind !== '+') before += 1;
    if (edit.kind !== '-') after += 1;
  });
  return hunks.flatMap((hunk) => {
    const count = (other: Edit['kind']): number => hunk.edits.filter(({ kind }) => kind !== other).length;
    const head = `@@ -${range(hunk.before, count('+'))} +${range(hunk.after, count('-'))} @@`;
    return [head, ...hunk.edits.map(({ kind, line }) => `${kind}${line}`)];
  });
}

/** `3,2`; an empty range names the line before it. */
function range(start: number, count: number): string {
  return count === 1 ? String(start) : `${count === 0 ? start - 1 : start},${count}`;
}
