import { CodedError } from '../../../base/errors.ts';
import { runAtOnce, type Steps } from '../../../system/time-slices.ts';

/** A JSON value with source offsets, so that an error can point to the value's position in the file. */
export type JsonNode =
  | { readonly kind: 'object'; readonly at: number; readonly entries: readonly JsonEntry[] }
  | { readonly kind: 'array'; readonly at: number; readonly items: readonly JsonNode[] }
  | { readonly kind: 'string'; readonly at: number; readonly value: string }
  | { readonly kind: 'number'; readonly at: number; readonly value: number }
  | { readonly kind: 'bool'; readonly at: number; readonly value: boolean }
  | { readonly kind: 'null'; readonly at: number };

export interface JsonEntry {
  readonly key: string;
  /** Offset of the key. */
  readonly at: number;
  readonly value: JsonNode;
}

/** Maximum nesting depth, so that a malicious file cannot overflow the stack. Valid files nest far less deeply. */
export const MAX_DEPTH = 32;

export class JsonError extends CodedError {
  readonly reason: string;
  readonly offset: number;

  constructor(reason: string, offset: number, where: string) {
    super('ERR_JSON', `${reason}${where}`);
    this.reason = reason;
    this.offset = offset;
  }
}

const WHITESPACE = /[ \t\r\n]*/y;

/** `// text`, up to the end of the line */
const LINE_COMMENT = String.raw`\/\/[^\n]*`;
// `/* text */` or `/** a * b **/`, up to the first slash that follows an asterisk
const BLOCK_COMMENT = String.raw`\/\*[^*]*\*+(?:[^/*][^*]*\*+)*\/`;
/** Any sequence of whitespace and comments. */
const COMMENTS = new RegExp(String.raw`(?:[ \t\r\n]+|${LINE_COMMENT}|${BLOCK_COMMENT})*`, 'y');

/** A JSON number: `0`, `-12`, `1.5e-3`. */
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
/** Matches a JSON string up to its closing quote. JSON.parse validates the content later. */
const STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/y;
const LITERALS = Object.entries({ true: true, false: false, null: null });
/** Matches a string without escapes or control characters, which needs no decoding. */
const PLAIN_STRING = /"[^"\\\p{Cc}]*"/uy;

/**
 * Parses the first JSON value of `text` and ignores the rest, as Serf does. Unlike Serf, this parser allows comments
 * and trailing commas, so that any line can be commented out. If the input has only whitespace and comments, the result
 * is `null`, as in YAML.
 * @throws JsonError `ERR_JSON` with Go's error text, the line and the column
 */
export function parseJsonSteps(text: string): Steps<JsonNode> {
  return new JsonReader(text, true).root();
}

export interface IgnoredInput {
  readonly offset: number;
  readonly text: string;
}

/** Finds the input that `parseJsonSteps` and Serf silently ignore: duplicate keys, and anything after the first value. */
export function ignoredInputIn(text: string): readonly IgnoredInput[] {
  const reader = new JsonReader(text, true);
  const found = [...repeatedKeys(runAtOnce(reader.root()))];
  const { rest } = reader;
  if (rest < text.length)
    found.push({ offset: rest, text: 'the text after the first JSON value is ignored' });
  return found;
}

function* repeatedKeys(node: JsonNode): Generator<IgnoredInput> {
  if (node.kind === 'array') for (const item of node.items) yield* repeatedKeys(item);
  if (node.kind !== 'object') return;
  const keys = new Set<string>();
  for (const { key, at, value } of node.entries) {
    if (keys.has(key)) yield { offset: at, text: `'${key}' is a duplicate key; only its last value is used` };
    keys.add(key);
    yield* repeatedKeys(value);
  }
}

/**
 * Parses `text` as exactly one JSON value, as Serf does for its own state files.
 * @throws CodedError `ERR_JSON` with Go's error text, the line and the column
 */
export function parseWholeJson(text: string): JsonNode {
  if (text.trim() === '') throw new CodedError('ERR_JSON', 'unexpected end of JSON input');
  const reader = new JsonReader(text, false);
  const node = runAtOnce(reader.root());
  reader.end();
  return node;
}

/** Returns the number of the line that contains `offset`. Line numbers start at 1. */
export function lineAt(text: string, offset: number): number {
  return lineFinder(text)(offset);
}

/**
 * Returns a function that works like `lineAt`, but is faster for many offsets in one text. Each search continues from
 * the previous result.
 */
export function lineFinder(text: string): (offset: number) => number {
  let at = 0;
  let line = 1;
  return (offset) => {
    for (; at < offset; at += 1) if (text[at] === '\n') line += 1;
    for (; at > offset; at -= 1) if (text[at - 1] === '\n') line -= 1;
    return line;
  };
}

class JsonReader {
  readonly #text: string;
  readonly #isLoose: boolean;
  #at = 0;

  /** `isLoose` allows comments and trailing commas. */
  constructor(text: string, isLoose: boolean) {
    this.#text = text;
    this.#isLoose = isLoose;
  }

  *root(): Steps<JsonNode> {
    return this.rest === this.#text.length ? { kind: 'null', at: 0 } : yield* this.#value(0);
  }

  *#value(depth: number): Steps<JsonNode> {
    this.#skip();
    const at = this.#at;
    const char = this.#text[at];
    if (char === '"') return { kind: 'string', at, value: this.#string() };
    if (char === '{' || char === '[') {
      if (depth >= MAX_DEPTH) throw this.#syntaxError('exceeded max depth');
      this.#at += 1;
      return yield* char === '{' ? this.#object(at, depth) : this.#array(at, depth);
    }
    for (const [word, value] of LITERALS) {
      if (!this.#text.startsWith(word, at)) continue;
      this.#at += word.length;
      return value === null ? { kind: 'null', at } : { kind: 'bool', at, value };
    }
    const digits = this.#match(NUMBER);
    if (digits === '') throw this.#unexpected('looking for beginning of value');
    return { kind: 'number', at, value: Number(digits) };
  }

  /** The offset of the next character that is neither whitespace nor part of a comment. */
  get rest(): number {
    this.#skip();
    return this.#at;
  }

  /** Rejects anything but whitespace after the value. */
  end(): void {
    this.#skip();
    if (this.#at < this.#text.length) throw this.#unexpected('after top-level value');
  }

  *#object(at: number, depth: number): Steps<JsonNode> {
    const entries: JsonEntry[] = [];
    if (this.#take('}')) return { kind: 'object', at, entries };
    for (;;) {
      yield;
      this.#skip();
      const keyAt = this.#at;
      if (this.#text[keyAt] !== '"') throw this.#unexpected('looking for beginning of object key string');
      const key = this.#string();
      if (!this.#take(':')) throw this.#unexpected('after object key');
      entries.push({ key, at: keyAt, value: yield* this.#value(depth + 1) });
      if (this.#take('}')) return { kind: 'object', at, entries };
      if (!this.#take(',')) throw this.#unexpected('after object key:value pair');
      if (this.#isLoose && this.#take('}')) return { kind: 'object', at, entries };
    }
  }

  *#array(at: number, depth: number): Steps<JsonNode> {
    const items: JsonNode[] = [];
    if (this.#take(']')) return { kind: 'array', at, items };
    for (;;) {
      yield;
      items.push(yield* this.#value(depth + 1));
      if (this.#take(']')) return { kind: 'array', at, items };
      if (!this.#take(',')) throw this.#unexpected('after array element');
      if (this.#isLoose && this.#take(']')) return { kind: 'array', at, items };
    }
  }

  #string(): string {
    const plain = this.#match(PLAIN_STRING);
    if (plain !== '') return plain.slice(1, -1);
    const raw = this.#match(STRING);
    try {
      return JSON.parse(raw) as string;
    } catch {
      this.#at -= raw.length;
      throw this.#syntaxError('invalid or unfinished string');
    }
  }

  /** Skips whitespace, then consumes the next character if that character is `char`. */
  #take(char: string): boolean {
    this.#skip();
    if (this.#text[this.#at] !== char) return false;
    this.#at += 1;
    return true;
  }

  #skip(): void {
    const char = this.#text.charAt(this.#at);
    if (char > ' ' && char !== '/') return;
    this.#match(this.#isLoose ? COMMENTS : WHITESPACE);
  }

  #match(pattern: RegExp): string {
    const start = this.#at;
    pattern.lastIndex = start;
    if (pattern.test(this.#text)) this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  #unexpected(expectation: string): JsonError {
    const char = String.fromCodePoint(this.#text.codePointAt(this.#at) ?? 0);
    if (this.#at >= this.#text.length) return this.#syntaxError('unexpected EOF');
    return this.#syntaxError(`invalid character ${char === "'" ? `'\\''` : `'${char}'`} ${expectation}`);
  }

  #syntaxError(text: string): JsonError {
    const line = lineAt(this.#text, this.#at);
    const column = this.#at - this.#text.lastIndexOf('\n', this.#at - 1);
    return new JsonError(text, this.#at, ` (line ${line}, column ${column})`);
  }
}
