// Makes text from peers (names, tags, responses, errors) safe for a terminal. Control characters can change the window
// title, clear the screen or hide lines. Bidirectional marks can reverse text. Both kinds of character are shown as
// escape sequences.

// The regular expressions are created inside the functions, because compiling their Unicode classes at load time would
// slow down every start.

/** Escapes multi-line text, keeping newlines and tabs. */
export function escapeForTerminal(text: string): string {
  return text.replace(/(?![\n\t])[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escaped);
}

/** Escapes single-line text, so that a name with a newline cannot look like two names. */
export function escapeLineForTerminal(text: string): string {
  return text.replace(/[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escaped);
}

/** JSON may contain DEL and the later characters literally, so their escapes must be valid in JSON. */
function escaped(found: string): string {
  const code = found.charCodeAt(0);
  return code < 0x20
    ? `\\x${code.toString(16).padStart(2, '0')}`
    : `\\u${code.toString(16).padStart(4, '0')}`;
}

/** Converts a peer's string to one printable line, so that tables can measure its width. */
export function printable(text: string): string {
  return escapeLineForTerminal(text.replace(/\p{Surrogate}/gu, '\ufffd'));
}
