import { jsonIn } from '../../../base/text.ts';

export interface Acknowledgement {
  readonly ack: number;
  /** Undefined if the line has no answer, or if the answer is `null` or `false`. */
  readonly answer: unknown;
}

/** The acknowledgement in a line of output, such as `{"ack": 7, "answer": "fine"}`; undefined for any other line. */
export function acknowledgementIn(line: string): Acknowledgement | undefined {
  const { ack, answer } = ((line.startsWith('{') && jsonIn(line)) || {}) as Readonly<Record<string, unknown>>;
  return typeof ack === 'number'
    ? { ack, answer: answer === null || answer === false ? undefined : answer }
    : undefined;
}

/** Longer lines are truncated; no valid reply is this long. */
const MAX_LINE_CHARS = 65_536;

/** Splits a byte stream into lines, and passes them to `onLine` without their endings. Invalid UTF-8 becomes U+FFFD. */
export function lineSplitter(onLine: (line: string) => void): (bytes: Uint8Array) => void {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  let rest = '';
  return (bytes) => {
    const lines = `${rest}${decoder.decode(bytes, { stream: true })}`.split('\n');
    rest = (lines.pop() ?? '').slice(0, MAX_LINE_CHARS);
    for (const line of lines) onLine(line.slice(0, MAX_LINE_CHARS));
  };
}
