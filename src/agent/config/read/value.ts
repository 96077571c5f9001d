// Decodes configuration values from files, flags and the environment.

import { assert, unreachable } from '../../../base/assert.ts';
import type { KeySpec } from '../../../base/config-spec.ts';
import {
  type Block,
  type BlockFields,
  type BlocksFacts,
  type BlockValue,
  NAMES_A_SECRET,
  type ValueType,
} from '../../../base/config-spec.ts';
import { formatDuration, parseDuration } from '../../../base/duration.ts';
import { messageOf } from '../../../base/errors.ts';
import { nearest } from '../../../base/suggest.ts';
import { NAME } from '../../../base/text.ts';
import { runAtOnce, type Steps } from '../../../system/time-slices.ts';
import type { JsonEntry, JsonNode } from './json.ts';

export interface DecodeError {
  readonly code: 'ERR_CONFIG_DECODE' | 'ERR_DURATION';
  /** Offset in the file. */
  readonly at: number;
  /** The problem in plain words, including the name of the key. */
  readonly text: string;
  /** Go's message for an invalid duration, which Serf prints for a flag. */
  readonly go?: string;
  readonly hint?: string;
}

/** Maximum number of errors reported per file. Decoding stops at this limit, because errors are slow to create. */
export const MAX_ERRORS = 50;

function decodeError(at: number, text: string): DecodeError {
  return { code: 'ERR_CONFIG_DECODE', at, text };
}

const AMOUNT = /^\d+(?:\.\d+)?%?$/;

/** `masked` says whether an error hides the value. If it is undefined, the value is hidden if its name suggests a secret. */
type DecodedType = ValueType & { readonly masked?: boolean };

/** The type of a top-level key. Its range and choices are validated later, in Serf's order and with Serf's messages. */
export function valueTypeOf({ type, blocks, masked }: KeySpec): DecodedType {
  if (type === 'duration') return { type, min: -Infinity };
  if (type !== 'blocks') return { type, masked: masked === true };
  assert(blocks !== undefined, 'a key of type blocks must define its blocks');
  return { type, blocks };
}

/** True if the value counts as not set. Both `null` and an empty duration count as not set. */
export function isAbsent({ type }: Pick<ValueType, 'type'>, node: JsonNode): boolean {
  return node.kind === 'null' || (type === 'duration' && node.kind === 'string' && node.value === '');
}

/**
 * Decodes `node`. `where` is the name of the node's key or field. If the node is invalid, returns undefined and appends
 * each reason and its position to `errors`.
 */
export function decodeValue(
  where: string,
  spec: DecodedType,
  node: JsonNode,
  errors: DecodeError[],
): BlockValue | undefined {
  const refuse = (text: string): undefined => {
    errors.push(decodeError(node.at, `'${where}' ${text}`));
  };
  const mistyped = (wanted: string): undefined => {
    errors.push(wrongType(where, wanted, node, spec.masked));
  };
  switch (spec.type) {
    case 'string':
      if (node.kind !== 'string') return mistyped('a string');
      if (spec.choices?.includes(node.value) === false) return refuse(noChoice(node.value, spec.choices));
      return node.value;
    case 'bool':
      return node.kind === 'bool' ? node.value : mistyped('true or false');
    case 'int':
    case 'number':
      return decodeNumber(where, spec, node, errors);
    case 'duration':
      if (node.kind !== 'string') return mistyped("a duration such as '30s'");
      return decodeDuration(where, node, spec.min ?? 0, errors);
    case 'amount': {
      const text = node.kind === 'number' || node.kind === 'string' ? String(node.value) : '';
      return AMOUNT.test(text) ? text : mistyped("a count or a percentage, such as 3 or '25%'");
    }
    case 'strings':
      return decodeStrings(where, node, errors);
    case 'command':
      if (node.kind === 'string') return ['/bin/sh', '-c', node.value];
      if (node.kind === 'array') return decodeStrings(where, node, errors);
      return mistyped('a shell command, or a list of a program and its arguments');
    case 'map':
      return decodeMap(where, node, errors);
    case 'block':
      return decodeBlock(where, spec.fields, node, errors);
    case 'blocks':
      return runAtOnce(decodeBlocks(where, spec.blocks, node, errors));
    default:
      return unreachable(spec);
  }
}

function noChoice(text: string, choices: readonly string[]): string {
  const guess = nearest(text, choices);
  const hint = guess === undefined ? '' : `, did you mean '${guess}'?`;
  return `is '${text}', which is not one of ${choices.join(', ')}${hint}`;
}

function decodeNumber(
  where: string,
  spec: Extract<DecodedType, { readonly type: 'int' | 'number' }>,
  node: JsonNode,
  errors: DecodeError[],
): number | undefined {
  const mustBeWhole = spec.type === 'int';
  if (node.kind !== 'number' || (mustBeWhole && !Number.isSafeInteger(node.value))) {
    errors.push(wrongType(where, mustBeWhole ? 'a whole number' : 'a number', node, spec.masked));
    return undefined;
  }
  const { min = -Infinity, max = Infinity } = spec;
  if (node.value >= min && node.value <= max) return node.value;
  const range = max === Infinity ? `at least ${min}` : `between ${min} and ${max}`;
  errors.push(decodeError(node.at, `'${where}' is ${node.value}, but must be ${range}`));
  return undefined;
}

function decodeDuration(
  where: string,
  { at, value: text }: JsonNode & { readonly kind: 'string' },
  min: number,
  errors: DecodeError[],
): number | undefined {
  try {
    const ms = parseDuration(text);
    if (ms >= min) return ms;
    errors.push(decodeError(at, `'${where}' is ${text}, but must be at least ${formatDuration(min)}`));
  } catch (error) {
    const go = messageOf(error);
    errors.push({
      code: 'ERR_DURATION',
      at,
      text: `'${where}' is not a duration: ${go.replace(/^time: /, '')}`,
      go,
      hint: "write it like '300ms', '5s' or '1h30m'",
    });
  }
  return undefined;
}

function decodeStrings(where: string, node: JsonNode, errors: DecodeError[]): readonly string[] | undefined {
  if (node.kind !== 'array') {
    errors.push(wrongType(where, 'a list of strings', node));
    return undefined;
  }
  return node.items.map((item, index) => textOf(`${where}[${index}]`, item, errors));
}

function decodeMap(
  where: string,
  node: JsonNode,
  errors: DecodeError[],
): ReadonlyMap<string, string> | undefined {
  const entries = entriesOf(where, 'an object of strings', node, errors);
  return (
    entries && new Map(entries.map(({ key, value }) => [key, textOf(`${where}[${key}]`, value, errors)]))
  );
}

/** In a list or object of strings, `null` is the empty string, as in Go. */
function textOf(where: string, node: JsonNode, errors: DecodeError[]): string {
  if (node.kind === 'string') return node.value;
  if (node.kind !== 'null' && errors.length < MAX_ERRORS) errors.push(wrongType(where, 'a string', node));
  return '';
}

export function* decodeBlocks(
  where: string,
  { noun, fields, check }: BlocksFacts,
  node: JsonNode,
  errors: DecodeError[],
): Steps<ReadonlyMap<string, Block> | undefined> {
  const entries = entriesOf(where, 'an object', node, errors);
  if (entries === undefined) return undefined;
  const blocks = new Map<string, Block>();
  for (const { at, key, value } of entries) {
    if (errors.length >= MAX_ERRORS) break;
    const name = `${where}.${key}`;
    if (!NAME.test(key)) errors.push(decodeError(at, badName(name, noun)));
    const before = errors.length;
    const block = decodeBlock(name, fields, value, errors) ?? new Map<string, BlockValue>();
    const problem = errors.length === before ? check?.(block) : undefined;
    if (problem !== undefined) errors.push(decodeError(at, `'${name}': ${problem}`));
    blocks.set(key, block);
    // Let the agent handle gossip between two blocks, because a configuration can have thousands.
    yield;
  }
  return blocks;
}

function badName(where: string, noun: string): string {
  return `'${where}': the name of a ${noun} must be 1 to 64 letters, digits, '_', '-' or '.', and must not start with '-' or '.'`;
}

/** Decodes the fields of one block. Field names are case-insensitive. */
function decodeBlock(
  where: string,
  fields: BlockFields,
  node: JsonNode,
  errors: DecodeError[],
): Block | undefined {
  const entries = entriesOf(where, 'an object', node, errors);
  if (entries === undefined) return undefined;
  const block = new Map<string, BlockValue>();
  for (const entry of entries) {
    if (errors.length >= MAX_ERRORS) break;
    const name = entry.key.toLowerCase();
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
    if (field === undefined) {
      errors.push(decodeError(entry.at, unknownField(where, entry.key, Object.keys(fields))));
    } else if (!isAbsent(field, entry.value)) {
      const value = decodeValue(`${where}.${name}`, field, entry.value, errors);
      if (value !== undefined) block.set(name, value);
    }
  }
  return block;
}

function unknownField(where: string, name: string, known: readonly string[]): string {
  if (name === 'module' && where.startsWith('handlers'))
    return `'${where}': unknown key 'module'; declare a module as "event_handlers": ["EVENTS,module=FILE"]`;
  const guess = nearest(name.toLowerCase(), known);
  const hint = guess === undefined ? `; valid keys are ${known.join(', ')}` : `, did you mean '${guess}'?`;
  return `'${where}': unknown key '${name}'${hint}`;
}

export function entriesOf(
  where: string,
  wanted: string,
  node: JsonNode,
  errors: DecodeError[],
): readonly JsonEntry[] | undefined {
  if (node.kind === 'object') return node.entries;
  errors.push(wrongType(where, wanted, node));
  return undefined;
}

const KIND_LABELS: Readonly<Record<JsonNode['kind'], string>> = {
  object: 'an object',
  array: 'a list',
  string: 'a string',
  number: 'a number',
  bool: 'a boolean',
  null: 'null',
};

function wrongType(
  where: string,
  wanted: string,
  node: JsonNode,
  isMasked: boolean = NAMES_A_SECRET.test(where),
): DecodeError {
  const got = node.kind === 'number' ? `the number ${isMasked ? '***' : node.value}` : KIND_LABELS[node.kind];
  return {
    code: 'ERR_CONFIG_DECODE',
    at: node.at,
    text: `'${where}' must be ${wanted}, not ${got}`,
    ...(where.endsWith('.command') && node.kind === 'string' && { hint: "so use 'run' for a shell command" }),
    ...(wanted === 'a string' &&
      (node.kind === 'number' || node.kind === 'bool') && { hint: 'put the value in quotes' }),
  };
}
