import { escapeForTerminal, escapeLineForTerminal, printable } from '../base/terminal-escape.ts';

export { printable };

/**
 * A placeholder for the ESC character in reeve's own colour codes. A peer cannot inject the placeholder, because
 * decoding the peer's bytes never produces this character (base/bytes.ts).
 */
const PAINT = '\ud9ff';

/** Colours a string, or returns it unchanged if colours are off. */
export type Paint = (text: string) => string;

const CODES = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  cyan: [36, 39],
  reverse: [7, 27],
} as const satisfies Record<string, readonly [on: number, off: number]>;

export type Palette = { readonly [K in keyof typeof CODES]: Paint };

export function palette(colours: boolean): Palette {
  const paints = Object.entries(CODES).map(([name, [on, off]]) => {
    const paint: Paint = (text) => (colours && text !== '' ? `${PAINT}[${on}m${text}${PAINT}[${off}m` : text);
    return [name, paint];
  });
  return Object.fromEntries(paints) as Palette;
}

// Regular expressions with Unicode classes are built inside functions, so that building the expressions does
// not slow every startup.

/** Prepares a string for output. A terminal receives no control characters except reeve's own colour codes. */
export function shownText(text: string, isTerminal: boolean): string {
  const shown = isTerminal ? escapeForTerminal(text.replace(/(?!\ud9ff)\p{Surrogate}/gu, '\ufffd')) : text;
  // Skip valid surrogate pairs that start with the ESC placeholder, because a peer can send such pairs.
  return shown.replace(/\ud9ff(?![\udc00-\udfff])/g, '\u001b');
}

/** Escapes only line breaks, for Serf's formats: scripts get the other bytes unchanged, but a peer cannot forge a line. */
export function unbroken(text: string): string {
  return text.replace(/[\n\r]/g, escapeLineForTerminal);
}

/**
 * Formats a peer's text, such as its name, for the output of a Serf-compatible command. On a terminal, every control
 * character is escaped. In a pipe, only line breaks are, so that scripts get the same bytes as from Serf.
 */
export function nameText(name: string, { interactive }: { readonly interactive: boolean }): string {
  return interactive ? printable(name) : unbroken(name);
}

/** Characters that are two terminal cells wide (Unicode East Asian Width W and F, and emoji). */
const WIDE_RANGES = [
  String.raw`\u1100-\u115f`, // Hangul Jamo
  String.raw`\u2e80-\u303e`, // CJK radicals, symbols and punctuation
  String.raw`\u3041-\u33ff`, // Hiragana, Katakana, Bopomofo and CJK compatibility signs
  String.raw`\u3400-\u4dbf`, // CJK ideographs, extension A
  String.raw`\u4e00-\u9fff`, // CJK ideographs
  String.raw`\ua000-\ua4cf`, // Yi
  String.raw`\uac00-\ud7a3`, // Hangul syllables
  String.raw`\uf900-\ufaff`, // CJK compatibility ideographs
  String.raw`\ufe30-\ufe6f`, // CJK compatibility forms and small forms
  String.raw`\uff00-\uff60`, // fullwidth ASCII
  String.raw`\uffe0-\uffe6`, // fullwidth signs
  String.raw`\u{1f300}-\u{1f64f}`, // pictographs and emoticons
  String.raw`\u{1f680}-\u{1f6ff}`, // transport and map symbols
  String.raw`\u{1f900}-\u{1f9ff}`, // supplemental pictographs
  String.raw`\u{20000}-\u{3fffd}`, // CJK ideographs of planes 2 and 3
];
const WIDE = new RegExp(`[${WIDE_RANGES.join('')}]`, 'u');

/** The width of printable text in terminal cells. Colour codes have no width. */
export function cells(text: string): number {
  let count = 0;
  for (const character of text.replace(/\ud9ff\[\d+m/g, '')) count += cellsOf(character);
  return count;
}

function cellsOf(character: string): number {
  if (character < '\u0300') return 1;
  if (/\p{Mn}|\p{Me}|[\u200b-\u200d]|[\ufe00-\ufe0f]/u.test(character)) return 0;
  return WIDE.test(character) ? 2 : 1;
}

/** Pads `text` with spaces to `width` cells. */
export function fill(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - cells(text)));
}

/** Truncates `text` to `width` cells, ending with an ellipsis. */
export function clip(text: string, width: number): string {
  if (cells(text) <= width) return text;
  let out = '';
  let used = 0;
  for (const character of text) {
    used += cellsOf(character);
    if (used > width - 1) break;
    out += character;
  }
  return width < 1 ? '' : `${out}…`;
}
