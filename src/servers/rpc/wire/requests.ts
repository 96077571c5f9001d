// Encodes and decodes the requests of reeve's own operations. As in Go, an absent field equals its zero value.

import type { Parameter, RequestSchema } from '../../../api/schema.ts';
import type { WireStruct, WireValue } from '../protocol.ts';
import { wireInteger, wireText, wireTexts } from './codec.ts';
import { boolField, counterField, type Fields, textField, textsField } from './fields.ts';

const CODECS = {
  string: { read: textField, write: (value = '') => wireText(value) },
  number: { read: counterField, write: (value = 0) => wireInteger(Math.ceil(value)) },
  boolean: { read: boolField, write: (value = false) => value },
  array: { read: textsField, write: (value = []) => wireTexts(value) },
} satisfies Record<Parameter['type'], { read: unknown; write: (value: never) => WireValue }>;

function parametersOf({ entries }: RequestSchema) {
  return Object.entries(entries).map(([name, field]) => ({
    name,
    wireName: name.charAt(0).toUpperCase() + name.slice(1),
    isOptional: 'wrapped' in field,
    ...CODECS['wrapped' in field ? field.wrapped.type : field.type],
  }));
}

/**
 * Decodes a request. An optional field is omitted from the result if the field has its zero value. Throws a
 * WireError if a field has the wrong type.
 */
export function readRequest(schema: RequestSchema, body: Fields): unknown {
  const fields = parametersOf(schema).flatMap(({ name, wireName, isOptional, read }) => {
    const value = read(body, wireName);
    return isOptional && (Array.isArray(value) ? value.length === 0 : !value) ? [] : [[name, value]];
  });
  return Object.fromEntries(fields);
}

/** Encodes a request's body. Returns undefined for an operation without parameters, whose request has no body. */
export function requestBody(
  schema: RequestSchema,
  request: Readonly<Record<string, unknown>>,
): WireStruct | undefined {
  const fields = parametersOf(schema)
    .sort((a, b) => (a.wireName < b.wireName ? -1 : 1))
    .map(({ name, wireName, write }) => [wireName, write(request[name] as never)]);
  return fields.length === 0 ? undefined : Object.fromEntries(fields);
}
