// Reads configuration values from the command line and environment of `reeve run`.

import type { ConfigType, KeySpec, KeyTable } from '../../../base/config-spec.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseBool, parseInteger } from '../../../base/go-values.ts';
import type { Environment } from '../../../system/programs/run-program.ts';
import type { JsonNode } from './json.ts';
import type { ConfigLayer, LayerEntry, Origin } from './merge.ts';
import { type DecodeError, decodeValue, isAbsent, valueTypeOf } from './value.ts';

/** One flag as it was typed, without its dash; a bare boolean flag has the value `true`. */
export interface GivenFlag {
  readonly name: string;
  readonly value: string;
  /** True for a value that the agent has saved. Every other source overrides it. */
  readonly isDefault?: boolean;
}

/**
 * The flags that name a configuration file or directory, and the help text of each flag. All other flags are defined in
 * the table of configuration keys.
 */
export const FILE_FLAGS = {
  'config-file': 'Configuration file in JSON or YAML. The flag may be repeated.',
  'config-dir':
    "Directory of configuration files ('*.json', '*.jsonc', '*.yaml', '*.yml'), read in name order. The flag may be repeated.",
} as const;

/** Returns the configuration files and directories that the flags specify, in command-line order. */
export function configPaths(flags: readonly GivenFlag[]): readonly string[] {
  return flags.filter(({ name }) => Object.hasOwn(FILE_FLAGS, name)).map(({ value }) => value);
}

/** Builds the command-line flags that load these configuration files and directories. */
export function flagsForPaths(paths: readonly string[]): readonly GivenFlag[] {
  return paths.map((value) => ({ name: 'config-file', value }));
}

/**
 * Builds the configuration layer from all flags except `FILE_FLAGS`. Errors are detected in Serf's order: numbers and
 * booleans, then tags, then durations.
 * @throws CodedError `ERR_FLAG` with Go's text, `ERR_TAG` or `ERR_DURATION` with Serf's text (agent.md 9.3)
 */
export function layerFromFlags(table: KeyTable, flags: readonly GivenFlag[]): ConfigLayer {
  const given = new Map<string, string[]>();
  for (const { name, value } of flags) given.getOrInsert(name, []).push(value);
  const known = new Set([...Object.keys(FILE_FLAGS), ...Object.values(table).map(({ flag }) => flag)]);
  for (const name of given.keys()) {
    if (!known.has(name)) throw new CodedError('ERR_FLAG', `flag provided but not defined: -${name}`);
  }
  const ranks: readonly (readonly ConfigType[])[] = [
    ['bool', 'int'],
    ['map'],
    ['string', 'strings', 'duration'],
  ];
  return ranks.flatMap((types) =>
    Object.entries(table).flatMap(([key, spec]) => {
      const { flag, type, inverted } = spec;
      const texts = flag === undefined || !types.includes(type) ? undefined : given.get(flag);
      if (texts === undefined) return [];
      const entries = entryFromText(key, spec, texts, { source: 'flag', at: `-${flag}` });
      return inverted === true
        ? entries.map((entry) => ({ ...entry, value: entry.value !== true }))
        : entries;
    }),
  );
}

export function layerFromEnvironment(table: KeyTable, env: Environment): ConfigLayer {
  return Object.entries(table).flatMap(([key, spec]) => {
    const name = spec.env;
    const text = name === undefined ? undefined : env[name];
    if (name === undefined || text === undefined) return [];
    return entryFromText(key, spec, [text], { source: 'environment', at: name });
  });
}

/**
 * Converts string values to a configuration entry for `key`. No entry is created if the value counts as absent. If the
 * key takes a single value, the last string is used, as in Go.
 */
function entryFromText(
  key: string,
  keySpec: KeySpec,
  texts: readonly string[],
  origin: Origin,
): readonly LayerEntry[] {
  const spec = valueTypeOf(keySpec);
  const node = nodeFromText(spec.type, texts, origin.at);
  if (isAbsent(spec, node)) return [];
  const errors: DecodeError[] = [];
  const value = decodeValue(key, spec, node, errors);
  const [wrong] = errors;
  if (wrong !== undefined) throw new CodedError(wrong.code, `Error: ${wrong.go ?? wrong.text}`);
  return value === undefined ? [] : [{ key, value, origin }];
}

/** Converts string values to the JSON node that would set the same value in a configuration file. */
function nodeFromText(type: string, texts: readonly string[], from: string): JsonNode {
  const at = 0;
  const last = texts.at(-1) ?? '';
  switch (type) {
    case 'bool': {
      const value = parseBool(last);
      if (value !== undefined) return { kind: 'bool', at, value };
      throw new CodedError(
        'ERR_FLAG',
        `invalid boolean value ${JSON.stringify(last)} for ${from}: parse error`,
      );
    }
    case 'int': {
      const value = parseInteger(last);
      if (value !== undefined && !Number.isNaN(value)) return { kind: 'number', at, value };
      const why = value === undefined ? 'parse error' : 'value out of range';
      throw new CodedError('ERR_FLAG', `invalid value ${JSON.stringify(last)} for flag ${from}: ${why}`);
    }
    case 'strings':
      return { kind: 'array', at, items: texts.map((value) => ({ kind: 'string', at, value })) };
    case 'map':
      return { kind: 'object', at, entries: texts.map(tagEntry) };
    default:
      return { kind: 'string', at, value: last };
  }
}

/** Parses `key=value`, splitting at the first `=`. The value may be empty, but the key may not. */
function tagEntry(text: string): { readonly key: string; readonly at: number; readonly value: JsonNode } {
  const equals = text.indexOf('=');
  if (equals < 1) throw new CodedError('ERR_TAG', `Error: Invalid tag: '${text}'`);
  return {
    key: text.slice(0, equals),
    at: 0,
    value: { kind: 'string', at: 0, value: text.slice(equals + 1) },
  };
}
