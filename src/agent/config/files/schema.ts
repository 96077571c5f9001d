// Generates the JSON Schema for configuration files from the key table.

import type { BlockFields, KeySpec, KeyTable, ValueType } from '../../../base/config-spec.ts';
import { NAME } from '../../../base/text.ts';
import { valueTypeOf } from '../read/value.ts';

export type Schema = { readonly [name: string]: unknown };

/** The schema of a Go duration, such as `300ms` or `1m30s`. The only number allowed without a unit is 0. */
const DURATION = {
  type: 'string',
  pattern: '^$|^[+-]?(0|((\\d+\\.?\\d*|\\.\\d+)(ns|us|µs|μs|ms|s|m|h))+)$',
} as const;

const AMOUNT = { type: ['string', 'integer', 'number'], pattern: '^\\d+(\\.\\d+)?%?$', minimum: 0 } as const;

/** The schema (draft 2020-12). Keys are lowercase, as in the reference, although the agent accepts any case. */
export function configSchema(table: KeyTable): Schema {
  const properties: Record<string, unknown> = {
    $schema: { type: 'string', description: 'Location of the schema for this file, used by editors.' },
  };
  const groups = new Map<string, Record<string, Schema>>();
  for (const [key, spec] of Object.entries(table)) {
    const dot = key.indexOf('.');
    if (dot < 0) {
      properties[key] = keySchema(spec);
      continue;
    }
    const name = key.slice(0, dot);
    const group = groups.getOrInsert(name, {});
    group[key.slice(dot + 1)] = keySchema(spec);
    properties[name] = { type: 'object', properties: group, additionalProperties: false };
  }
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Configuration of a cluster membership agent',
    description: 'Also accepts any Serf configuration file.',
    type: 'object',
    properties,
    additionalProperties: false,
  };
}

function keySchema(spec: KeySpec): Schema {
  const { choices, anyCase = false } = spec;
  const type = choices === undefined ? valueSchema(valueTypeOf(spec)) : choiceSchema(choices, anyCase);
  return { description: spec.doc, ...type, ...defaultOf(spec) };
}

/**
 * Builds the schema for a list of allowed values. Even if the values are case-insensitive, editors suggest the spelling
 * used in the reference page.
 */
function choiceSchema(choices: readonly string[], anyCase: boolean): Schema {
  if (!anyCase) return { enum: ['', ...choices] };
  const word = (text: string): string =>
    text.replace(/[a-z]/gi, (c) => `[${c.toUpperCase()}${c.toLowerCase()}]`);
  return { anyOf: [{ enum: choices }, { type: 'string', pattern: `^(|${choices.map(word).join('|')})$` }] };
}

function blockSchema(fields: BlockFields): Schema {
  const properties = Object.entries(fields).map(
    ([name, field]) => [name, { description: field.doc, ...valueSchema(field) }] as const,
  );
  return { type: 'object', properties: Object.fromEntries(properties), additionalProperties: false };
}

function valueSchema(value: ValueType): Schema {
  switch (value.type) {
    case 'string':
      return value.choices === undefined ? { type: 'string' } : { enum: value.choices };
    case 'bool':
      return { type: 'boolean' };
    case 'int':
    case 'number': {
      const { min, max } = value;
      const bounds = {
        ...(min !== undefined && { minimum: min }),
        ...(max !== undefined && { maximum: max }),
      };
      return { type: value.type === 'int' ? 'integer' : 'number', ...bounds };
    }
    case 'duration':
      return DURATION;
    case 'amount':
      return AMOUNT;
    case 'strings':
      return { type: 'array', items: { type: 'string' } };
    case 'command':
      return { anyOf: [{ type: 'string' }, valueSchema({ type: 'strings' })] };
    case 'map':
      return { type: 'object', additionalProperties: { type: 'string' } };
    case 'block':
      return blockSchema(value.fields);
    case 'blocks':
      return {
        type: 'object',
        propertyNames: { pattern: NAME.source },
        additionalProperties: blockSchema(value.blocks.fields),
      };
  }
}

function defaultOf(spec: KeySpec): Schema {
  if (spec.defaultText !== undefined || spec.masked === true) return {};
  if (spec.type === 'bool' || spec.type === 'int') return { default: spec.default };
  return spec.type === 'string' && spec.default !== '' ? { default: spec.default } : {};
}
