// Helps to build a regular expression from named parts.

/** Joins the sources of patterns with `|`. The result is not grouped, so the caller adds the parentheses. */
export function anyOf(...alternatives: readonly string[]): string {
  return alternatives.join('|');
}
