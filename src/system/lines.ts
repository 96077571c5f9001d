import { LineReader } from '../base/line-reader.ts';

/**
 * Yields the lines of a stream, including an unterminated last one. Use it instead of `node:readline`, which has no
 * limit, and also ends a line at U+2028 and U+2029.
 *
 * @throws Error as soon as a line reaches `maxBytes`
 */
export async function* linesOf(
  input: AsyncIterable<Uint8Array | string>,
  maxBytes: number,
): AsyncGenerator<string, void> {
  const lines: string[] = [];
  const reader = new LineReader(maxBytes, (line) => reader.tooLong === 0 && lines.push(line));
  for await (const chunk of input) {
    reader.push(Buffer.from(chunk));
    yield* lines.splice(0);
    if (reader.tooLong > 0 || reader.pendingBytes >= maxBytes)
      throw new Error(`a line exceeds the limit of ${maxBytes} bytes`);
  }
  if (reader.pendingBytes > 0) reader.push(Buffer.from('\n'));
  yield* lines;
}

/** Formats a value as one line of JSON. U+2028 and U+2029 are escaped, because some readers end a line there. */
export function jsonLine(value: unknown): string {
  const json = JSON.stringify(value).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  return `${json}\n`;
}
