import type { Options } from 'yargs';
import { CodedError } from '../base/errors.ts';
import type { Environment } from '../system/programs/run-program.ts';
import { cannotConnect } from './connect-errors.ts';

export interface Flag extends Pick<Options, 'coerce' | 'default' | 'group'> {
  readonly type: 'string' | 'boolean' | 'number' | 'array';
  readonly describe: string;
  /** Placeholder for the value in help, such as `key=value`. */
  readonly value?: string;
  readonly range?: readonly [least: number, most: number];
  /** The error, or its message, for an empty value. If this field is absent, the flag accepts an empty value. */
  readonly ifEmpty?: string | (() => Error);
  /** Shell completions for the flag's value. The command may also accept values that are not offered. */
  readonly offer?: Offer;
}

export const COUNT = [0, Number.MAX_SAFE_INTEGER] as const;

/** A flag's shell completions: either a fixed list, or the name of a source that supplies the list. */
export type Offer = readonly string[] | 'files' | 'directories' | SourceName;

/** Kinds of names that are looked up at completion time. */
export type SourceName =
  | 'duties'
  | 'events'
  | 'handlers'
  | 'interfaces'
  | 'installed'
  | 'jobs'
  | 'members'
  | 'recipe-options'
  | 'recipes'
  | 'renderers'
  | 'runs'
  | 'services'
  | 'tag-keys'
  | 'tags';

export type FlagTable = Readonly<Record<string, Flag>>;

interface ValueOfType {
  string: string;
  boolean: boolean;
  number: number;
  array: readonly string[];
}

/**
 * Parsed flag values. A flag that was not given has its default value. A flag without a default has the zero value of
 * its type, as in Go.
 */
export type FlagValues<F extends FlagTable> = {
  readonly [K in keyof F]: F[K] extends { coerce: (text: string) => infer T } ? T : ValueOfType[F[K]['type']];
};

/** One flag as it was typed, without its dashes; a bare boolean flag has the value `true`. */
export interface GivenFlag {
  readonly name: string;
  readonly value: string;
  /** The earlier values that this one replaces, if the flag was repeated and is not an array. */
  readonly replaced?: readonly string[];
}

/** A flag that selects members. An empty filter is an error. Otherwise, an unset shell variable could select every host. */
export function filterFlag(name: string, value: string, describe: string) {
  const ifEmpty = `The value of -${name} is empty; give a value or omit the flag`;
  return { type: 'array', group: 'Targets:', value, describe, ifEmpty } as const;
}

export const RPC_FLAGS = {
  'rpc-addr': {
    type: 'string',
    group: 'Agent:',
    // Reject an empty address. Otherwise, if the address came from an unset shell variable, a command such as `leave`
    // would go to the local agent.
    ifEmpty: () => cannotConnect('dial tcp: missing address; the value of -rpc-addr is empty'),
    value: 'address',
    describe:
      'RPC address of the agent: host:port or unix:path. Default: REEVE_RPC_ADDR, SERF_RPC_ADDR, the local socket, then 127.0.0.1:7373.',
  },
  'rpc-auth': {
    type: 'string',
    group: 'Agent:',
    value: 'key',
    describe:
      'RPC auth key of the agent. Default: REEVE_RPC_AUTH, then SERF_RPC_AUTH. Prefer the environment variables, because other users of this host can see command-line flags.',
  },
} as const satisfies FlagTable;

/** Returns the RPC address from the flag or the environment, or an empty string. */
export function namedAddress(flag: string, env: Environment): string {
  // REEVE_ variables override SERF_ variables, which may point to a Serf agent on the same host.
  return flag || env['REEVE_RPC_ADDR'] || env['SERF_RPC_ADDR'] || '';
}

export type OutputFormat = 'text' | 'json';

/** The flags of commands that have both text and JSON output. */
export const FORMAT_FLAGS = {
  format: {
    type: 'string',
    default: 'text',
    value: 'text|json',
    offer: ['text', 'json'],
    describe: 'Output format. Default: text.',
  },
  json: { type: 'boolean', describe: 'Short for -format=json.' },
} as const satisfies FlagTable;

/** @throws CodedError with Serf's text for an unknown format */
export function outputFormat({ format, json }: FlagValues<typeof FORMAT_FLAGS>): OutputFormat {
  if (json) return 'json';
  if (format === 'text' || format === 'json') return format;
  throw new CodedError('ERR_COMMAND', `Encoding error: Invalid output format ${JSON.stringify(format)}`);
}
