/**
 * Text of peers (names, tags, answers, errors) made safe for a terminal: control characters rename its window, clear it or
 * hide lines, and marks of direction turn text round. All are shown as escapes instead.
 */

// Expressions with Unicode's classes stand in the functions that use them: making them is a part of every start.

/** Text that may have several lines: newlines and tabs lay it out. */
export function escapeForTerminal(text: string): string {
  return text.replace(/(?![\n\t])[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escaped);
}

/** Text that stays on its line: a name with a newline must not look like two. */
export function escapeLineForTerminal(text: string): string {
  return text.replace(/[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escaped);
}

function escaped(found: string): string {
  const code = found.charCodeAt(0);
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16)}`;
}
