import { wrapWords } from '../../../base/wrap.ts';
import { cells } from '../../style.ts';

/** Maximum line width, even on a wider terminal, because longer lines are hard to read. */
const MAX_WIDTH = 100;
/** A word, which includes the spaces of any code span in it, so that a command stays on one line if it fits. */
const WORD = /(?:`[^`]*`|[^ ])+/g;

/** Wraps a page of Markdown for a terminal. Code, tables and headings stay as they are. */
export function reflowed(page: string, columns: number): string {
  const width = Math.min(columns, MAX_WIDTH);
  const lines: string[] = [];
  let open: { readonly indent: string; text: string } | undefined;
  const close = (): void => {
    if (open !== undefined) lines.push(...wrapped(open.text, open.indent, width));
    open = undefined;
  };
  let inFence = false;
  for (const line of page.split('\n')) {
    const isFence = line.startsWith('```');
    const [, dash = '', words = ''] = /^(\s*[-*] |\s*)(.*)$/.exec(line) ?? [];
    const isItem = dash.trim() !== '';
    // An indented line is code unless it continues a list item.
    const isCode = !isItem && /^ {4}/.test(line) && (open === undefined || open.indent === '');
    if (isFence || inFence || isCode || words === '' || /^[#|]/.test(line)) {
      close();
      lines.push(line);
    } else if (open === undefined || isItem) {
      close();
      open = { indent: ' '.repeat(dash.length), text: dash + words };
    } else {
      open.text += ` ${words}`;
    }
    if (isFence) inFence = !inFence;
  }
  close();
  return lines.join('\n');
}

function wrapped(text: string, indent: string, width: number): string[] {
  const start = text.slice(0, indent.length);
  const room = width - indent.length;
  const words = (text.slice(indent.length).match(WORD) ?? []).flatMap((word) =>
    cells(word) > room ? word.split(' ') : word,
  );
  return wrapWords(words, room, cells).map((line, at) => (at === 0 ? start : indent) + line);
}
