/** Joins words into lines that are at most `width` wide. A word that is wider than `width` gets its own line. */
export function wrapWords(
  words: readonly string[],
  width: number,
  widthOf: (word: string) => number,
): string[] {
  const lines: string[] = [];
  let left = 0;
  for (const word of words) {
    const size = widthOf(word) + 1;
    if (lines.length === 0 || size > left) {
      lines.push(word);
      left = width + 1 - size;
    } else {
      lines.push(`${lines.pop()} ${word}`);
      left -= size;
    }
  }
  return lines;
}
