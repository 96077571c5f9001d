import { jsonIn } from '../../../base/text.ts';

export interface Acknowledgement {
  readonly ack: number;
  /** Undefined if the line has no answer, or if the answer is `null` or `false`. `TOO_LONG` if the line was cut. */
  readonly answer: unknown;
}

/** Of a longer line, only this many characters and its end are kept. No response that fits a datagram needs more. */
export const MAX_LINE_CHARS = 65_536;
const END_CHARS = 256;
export const TOO_LONG = Symbol('too long');

/** Match the outermost object's `ack` before and after a long value. Inside a string, its quotes would be escaped. */
const LEADING_ACK = /^\{[^{]*?"ack"\s*:\s*(\d+)\s*,/;
const TRAILING_ACK = /"ack"\s*:\s*(\d+)[^}]*\}\s*$/;

/** The acknowledgement in a line of output, such as `{"ack": 7, "answer": "fine"}`; undefined for any other line. */
export function acknowledgementIn(line: string): Acknowledgement | undefined {
  if (!line.startsWith('{')) return undefined;
  if (line.length > MAX_LINE_CHARS) {
    const id = (LEADING_ACK.exec(line) ?? TRAILING_ACK.exec(line.slice(-END_CHARS)))?.[1];
    return id === undefined ? undefined : { ack: Number(id), answer: TOO_LONG };
  }
  const { ack, answer } = (jsonIn(line) ?? {}) as Readonly<Record<string, unknown>>;
  return typeof ack === 'number'
    ? { ack, answer: answer === null || answer === false ? undefined : answer }
    : undefined;
}

function cut(line: string): string {
  return line.length > MAX_LINE_CHARS + END_CHARS
    ? line.slice(0, MAX_LINE_CHARS) + line.slice(-END_CHARS)
    : line;
}

/** Splits a byte stream into lines, and passes them to `onLine` without their endings. Invalid UTF-8 becomes U+FFFD. */
export function lineSplitter(onLine: (line: string) => void): (bytes: Uint8Array) => void {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  let rest = '';
  return (bytes) => {
    const lines = `${rest}${decoder.decode(bytes, { stream: true })}`.split('\n');
    rest = cut(lines.pop() ?? '');
    for (const line of lines) onLine(cut(line));
  };
}
