// Validates the library's arguments at run time, because callers in plain JavaScript have no type checks. If a value of
// the wrong type reached the state machine, the value would look like a broken invariant and the node would shut down.

import { CodedError } from '../base/errors.ts';
import { KEY_ACTIONS, type KeyRequest, plainQuery, QUERY_ENDS, type QueryParams } from '../base/requests.ts';

/** @throws CodedError `ERR_ARGUMENT` if `value` is not a string */
export function text(what: string, value: string): string {
  return typeof value === 'string' ? value : refuse(what, 'a text', value);
}

/** @throws CodedError `ERR_ARGUMENT` if `value` is not an array of strings */
export function texts(what: string, value: readonly string[]): readonly string[] {
  const fits = Array.isArray(value) && value.every((one) => typeof one === 'string');
  return fits ? value : refuse(what, 'an array of strings', value);
}

/** @throws CodedError `ERR_ARGUMENT` if `value` is not a Uint8Array */
export function bytes(what: string, value: Uint8Array): Uint8Array {
  return value instanceof Uint8Array
    ? value
    : refuse(what, 'bytes (convert a string with Buffer.from(text))', value);
}

/** @throws CodedError `ERR_ARGUMENT` if `value` is not a Map of strings */
export function tags(what: string, value: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const fits =
    value instanceof Map &&
    [...value].every(([tag, one]) => typeof tag === 'string' && typeof one === 'string');
  return fits
    ? value
    : refuse(what, 'a Map of strings (convert an object with new Map(Object.entries(tags)))', value);
}

/** @throws CodedError `ERR_ARGUMENT` if `value` is not a number, or is NaN */
export function number(what: string, value: number): number {
  return typeof value === 'number' && !Number.isNaN(value) ? value : refuse(what, 'a number', value);
}

/**
 * Validates a query and fills in defaults for missing or undefined fields.
 * @throws CodedError `ERR_ARGUMENT` naming the field
 */
export function query(asked: { readonly name: string } & Partial<QueryParams>): QueryParams {
  if (typeof asked !== 'object' || asked === null) refuse('query', 'an object with a name', asked);
  const plain = plainQuery(text('query.name', asked.name), null);
  const { payload, until = plain.until } = asked;
  return {
    ...plain,
    payload: payload === undefined || payload === null ? null : bytes('query.payload', payload),
    filterNodes: texts('query.filterNodes', asked.filterNodes ?? plain.filterNodes),
    filterTags: tags('query.filterTags', asked.filterTags ?? plain.filterTags),
    ...(asked.isUnprivileged === true && { isUnprivileged: true }),
    requestAck: asked.requestAck === true,
    relayFactor: number('query.relayFactor', asked.relayFactor ?? plain.relayFactor),
    timeoutMs: number('query.timeoutMs', asked.timeoutMs ?? plain.timeoutMs),
    until: QUERY_ENDS.includes(until)
      ? until
      : refuse('query.until', `one of ${QUERY_ENDS.join(', ')}`, until),
  };
}

/** @throws CodedError `ERR_ARGUMENT` naming the field */
export function keyRequest(request: KeyRequest): KeyRequest {
  if (typeof request !== 'object' || request === null) refuse('request', 'an object with an action', request);
  const { action, key } = request;
  if (!KEY_ACTIONS.includes(action)) refuse('request.action', `one of ${KEY_ACTIONS.join(', ')}`, action);
  if (action !== 'list') text('request.key', key ?? '');
  return request;
}

export function refuse(what: string, expected: string, value: unknown): never {
  throw new CodedError('ERR_ARGUMENT', `${what} must be ${expected}, not ${shown(value)}`);
}

function shown(value: unknown): string {
  if (value === null || value === undefined || Number.isNaN(value)) return String(value);
  if (typeof value !== 'object') return `a ${typeof value}`;
  const { constructor: made } = value as { readonly constructor?: { readonly name?: unknown } };
  return typeof made?.name === 'string' ? `an object of type ${made.name}` : 'an object';
}
