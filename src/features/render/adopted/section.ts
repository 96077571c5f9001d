// What adoption knows about a load balancer's file. Each character of the file's text represents one byte.

import { CodedError } from '../../../base/errors.ts';
import type { Note } from '../../../base/notes.ts';

/** A directive without its comment. `at` and `end` are offsets in the file. */
export interface Statement {
  readonly at: number;
  readonly end: number;
  readonly words: readonly string[];
}

export interface ServerLine extends Statement {
  /** HAProxy's name for the server. */
  readonly name?: string | undefined;
  readonly host: string;
  /** Undefined unless the port is a fixed number. */
  readonly port: string | undefined;
  /** The options other than the weight, the cookie, the ID and the GUID. */
  readonly options: readonly string[];
  readonly weight: string | undefined;
  readonly cookie?: string | undefined;
  readonly id?: string | undefined;
  readonly guid?: string | undefined;
  /** True for a backup or a disabled server, which must not become a regular server. */
  readonly isReserve: boolean;
  /** True for a backup that is not disabled. */
  readonly isBackup: boolean;
}

/** An HAProxy `backend` or `listen` section, or an nginx `upstream`. `words` is its header. */
export interface Section extends Statement {
  readonly body: readonly Statement[];
  readonly servers: readonly ServerLine[];
}

/** Template variables that were learned from the file, and the notes for the operator. */
export interface Findings {
  readonly vars: Readonly<Record<string, string>>;
  readonly notes: readonly Note[];
}

export function refusal(problem: string, fix: string): CodedError {
  return new CodedError('ERR_RECIPE_ADOPT', `nothing was written: ${problem}. ${fix}`);
}

export function joinWords(words: readonly string[]): string {
  return Buffer.from(words.join(' '), 'latin1').toString();
}

/** Ignores the order of a server's options, but keeps each number or path with the keyword before it. */
export function optionSet(options: string): string {
  return [...new Set(options.trim().split(/ +(?=[a-z])/))].sort().join(' ');
}

export function quoted({ words }: Statement): string {
  return `'${joinWords(words)}'`;
}

export function unquoted(word = ''): string {
  return word.replace(/["']/g, '');
}

/** Splits an address at its last colon outside brackets. */
export function splitAddress(address: string): { host: string; port: string | undefined } {
  const [, host = address, port] = /^(.*):([^:\]]*)$/.exec(address) ?? [];
  return { host: host.replace(/^\[|[\].]$/g, '').toLowerCase(), port };
}
