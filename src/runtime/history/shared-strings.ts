const MAX_STRINGS = 2_048;

/**
 * Lets the history's entries share equal strings. Every update of a member repeats its name and all its tags, in strings
 * that were decoded afresh, and would otherwise take twice the memory.
 */
export class SharedStrings {
  readonly #known = new Map<string, string>();

  of(text: string): string {
    if (this.#known.size >= MAX_STRINGS) this.#known.clear();
    return this.#known.getOrInsert(text, text);
  }

  tags(tags: ReadonlyMap<string, string>): Record<string, string> {
    return Object.fromEntries(tags.entries().map(([name, value]) => [name, this.of(value)]));
  }
}
