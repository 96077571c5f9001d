import type { Statement } from '../../../features/render/adopted/section.ts';
import type { BlockSpec } from '../../../features/render/file/block.ts';

/** Puts markers around server lines, without changing what the file means to its program. */

function lineStart(text: string, at: number): number {
  return text.lastIndexOf('\n', at) + 1;
}

export function indentAt(text: string, at: number): string {
  return /^[ \t]*/.exec(text.slice(lineStart(text, at), at))?.[0] ?? '';
}

/** Gathers `lines` in a block at the first of them. A comment after a server stays in the file, on its own line. */
export function withMarkers(text: string, lines: readonly Statement[], { begin, end }: BlockSpec): string {
  const first = lines[0]?.at ?? 0;
  const newline = /\r?\n/.exec(text.slice(Math.max(0, lineStart(text, first) - 2)))?.[0] ?? '\n';
  const indent = indentAt(text, first);
  const block = [begin, ...lines.map((line) => text.slice(line.at, line.end)), end]
    .map((line) => indent + line + newline)
    .join('');
  return lines.reduceRight((done, line) => {
    const start = lineStart(done, line.at);
    const next = done.indexOf('\n', line.end) + 1 || done.length;
    const [left, right] = [done.slice(start, line.at), done.slice(line.end, next).replace(/^[ \t]+/, '')];
    const unlessBlank = (part: string): string => (part.trim() === '' ? '' : part);
    const middle =
      line.at === first
        ? unlessBlank(left + newline) + block + unlessBlank(indent + right)
        : unlessBlank(left + right);
    return done.slice(0, start) + middle + done.slice(next);
  }, text);
}

/** The name of the renderer whose block contains the offset, if any. */
export function ownerAt(text: string, at: number): string | undefined {
  const last = [...text.slice(0, at).matchAll(/^[ \t]*# (BEGIN|END) reeve (\S+)[ \t]*$/gm)].at(-1);
  return last?.[1] === 'BEGIN' ? last[2] : undefined;
}
