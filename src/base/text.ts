/** Matches valid names of recipes, renderers and handlers. Such names need no quoting in paths, logs or commands. */
export const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;

/** Formats a count with its noun: `1 member`, `3 members`. */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Orders strings by code unit, which is the same on every node regardless of locale. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return compareText(a.name, b.name);
}

/**
 * Converts an object with string values to a map. If a value is not a string, calls `wrong` to create an error and
 * throws that error.
 */
export function textMap(
  key: string,
  value: unknown,
  wrong: (why: string) => Error,
): ReadonlyMap<string, string> {
  const entries = Object.entries(value ?? {});
  if (entries.every(([, text]) => typeof text === 'string')) return new Map(entries as [string, string][]);
  throw wrong(`'${key}' must be an object of strings`);
}

/** Parses JSON; returns undefined if the text is not valid JSON. */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Serializes a value as JSON that strict parsers accept. Such parsers reject any document that contains a lone
 * surrogate, so lone surrogates are replaced with U+FFFD. Strings can contain lone surrogates because
 * `bytes.ts` uses such surrogates to store invalid UTF-8 from peers.
 */
export function jsonText(value: unknown): string {
  // Also match escaped backslashes, so that the text after an escaped backslash is not mistaken for an escape sequence.
  return JSON.stringify(value).replace(/\\\\|\\ud[89a-f]../g, (found) =>
    found === '\\\\' ? found : '\\ufffd',
  );
}

/** Replaces lone surrogates with U+FFFD, as `jsonText` does. */
export function soundText(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd');
}

/**
 * Quotes a word for the shell. A user may copy a command that contains a member's name, and the shell must not execute
 * that name.
 */
export function shellWord(text: string): string {
  return /^[\p{L}\p{N}_@%+=:,./-]+$/u.test(text) ? text : shellQuoted(text);
}

/** Returns a member's name for a suggested command, or a placeholder if it would need quotes, which a layout may remove. */
export function nameWord(name = ''): string {
  return shellWord(name) === name ? name : 'NAME';
}

/** Quotes a word for the shell, even if it has no special characters. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
