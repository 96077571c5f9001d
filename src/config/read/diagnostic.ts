import { lineFinder } from './json.ts';
import { isYaml } from './syntax.ts';

/** What is wrong with a configuration, and where, so that it can be shown to whoever wrote it. */

/** A place in a file; lines and columns count from 1, columns and `length` in characters. */
export interface SourcePosition {
  readonly path: string;
  readonly line: number;
  readonly column: number;
  /** How many characters are meant; at least one. */
  readonly length: number;
}

/** One thing that is wrong. */
export interface Diagnostic {
  /** As documented in docs/errors.md. */
  readonly code: string;
  /** What is wrong, in plain words and without the place. */
  readonly text: string;
  /** What was probably meant: `did you mean 'bind'?`. */
  readonly hint?: string | undefined;
  /** Where, when a file states it. */
  readonly place?: SourcePosition | undefined;
  /** Where, when it is no file: `-bind`, `REEVE_RPC_AUTH`. */
  readonly source?: string | undefined;
}

/** Faults by line and column; those without a place first. */
export function inOrder(diagnostics: readonly Diagnostic[]): readonly Diagnostic[] {
  const at = ({ place }: Diagnostic): number => (place === undefined ? 0 : place.line * 1e6 + place.column);
  return [...diagnostics].sort((a, b) => at(a) - at(b));
}

/** A string, or a run of characters that ends where JSON's punctuation or a blank begins. */
const TOKEN = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|[^\s,:[\]{}]+|[\s\S]|$/uy;

/** The place of the token at `offset` in the text of a file. */
export function positionAt(path: string, text: string, offset: number): SourcePosition {
  return placeFinder(path, text)(offset);
}

/** Like `positionAt`, for many offsets in one file. */
export function placeFinder(path: string, text: string): (offset: number) => SourcePosition {
  const lineAt = lineFinder(text);
  return (offset) => {
    const at = Math.min(offset, text.length);
    const lineStart = at === 0 ? 0 : text.lastIndexOf('\n', at - 1) + 1;
    TOKEN.lastIndex = at;
    const token = TOKEN.exec(text)?.[0].trim() ?? '';
    return {
      path,
      line: lineAt(at),
      column: codePoints(text.slice(lineStart, at)) + 1,
      length: Math.max(1, codePoints(token)),
    };
  };
}

/** Counts without building an array, because a minified file is one line of up to a megabyte. */
function codePoints(text: string): number {
  return text.replace(/[\ud800-\udbff]/g, '').length;
}

/** `serf.json:3:5`. */
export function positionText({ path, line, column }: SourcePosition): string {
  return `${path}:${line}:${column}`;
}

/** Lines shown before the one that is meant. */
const LINES_BEFORE = 2;
/** Characters of a line that are shown; a longer one is cut around the place. */
const LINE_CHARS = 100;

/** A value whose key sounds like a secret: a file that cannot be read may hold one anywhere. The lookahead keeps this linear. */
const SECRET =
  /("(?=[^"\n]*(?:encrypt|key|auth|secret|token|passw|headers))[^"\n]*(?<!_file)"\s*:\s*")([^"\n]*)/giu;
/** The same in YAML: up to the end of the line, and all lines that stand further in. */
const YAML_SECRET =
  /^([ \t-]*)(?![ \t-])(["']?(?=[\w.-]*(?:encrypt|key|auth|secret|token|passw|headers))[\w.-]*(?<!_file)["']?[ \t]*:)([^\n]*(?:\n\1[ \t]+[^\n]*)*)/gimu;
/** The request headers of a check. Any of them may be a credential. */
const HEADERS = /("headers"\s*:\s*[{[])((?:"(?:[^"\\\n]|\\.){0,16384}"|[^}]){0,4096})/giu;
const URL_CREDENTIALS = /(:\/\/)([^\s"/]+)(?=@)/gu;

/** A few lines of a file with a pointer under what is meant, each line with its number. */
export function excerpt(text: string, place: SourcePosition, width = LINE_CHARS): readonly string[] {
  const lines = masked(text, isYaml(place.path)).split(/\r?\n/, place.line);
  const first = Math.max(1, place.line - LINES_BEFORE);
  const digits = String(place.line).length;
  const shift = shiftFor(place, width);
  const shown = lines.slice(first - 1, place.line).map((line, index) => {
    return `${String(first + index).padStart(digits)} | ${cut(line, shift, width)}`.trimEnd();
  });
  const available = Math.max(1, width - (place.column - 1 - shift));
  const pointer = `${' '.repeat(place.column - 1 - shift)}${'^'.repeat(Math.min(place.length, available))}`;
  return [...shown, `${' '.repeat(digits)} | ${pointer}`];
}

/** How many characters are left out at the start of each line, so that the place is seen. */
function shiftFor(place: SourcePosition, width: number): number {
  const end = place.column - 1 + Math.min(place.length, width / 2);
  return end <= width ? 0 : place.column - 1 - Math.floor(width / 3);
}

/** A tab counts as one character in columns, so it is shown as one; a control could rewrite the terminal. */
function cut(line: string, shift: number, width: number): string {
  const visible = new RegExp(`^.{0,${shift}}(.{0,${width + 1}})`, 'su').exec(line)?.[1] ?? '';
  const chars = [...visible.replace(/\p{Cc}/gu, (char) => (char === '\t' ? ' ' : '·'))];
  const end = chars.length > width ? `${chars.slice(0, width - 1).join('')}…` : chars.join('');
  return shift === 0 ? end : `…${[...end].slice(1).join('')}`;
}

/** Secrets as stars, one for each character, so that every place stays where it is. */
function masked(text: string, yaml: boolean): string {
  const quoted = [HEADERS, URL_CREDENTIALS, SECRET].reduce(
    (rest, pattern) => rest.replace(pattern, (_, key: string, value: string) => `${key}${stars(value)}`),
    text,
  );
  if (!yaml) return quoted;
  return quoted.replace(
    YAML_SECRET,
    (_, indent: string, key: string, value: string) => `${indent}${key}${stars(value)}`,
  );
}

function stars(text: string): string {
  return text.replace(/\S+/g, (word) => '*'.repeat(codePoints(word)));
}
