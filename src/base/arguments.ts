// Refuses the wrong arguments of library calls, because callers in plain JavaScript have no type checks.

import { CodedError } from './errors.ts';
import { tryOr } from './try-or.ts';

/** A falsy value counts as omitted. Any other value would fail only when it is called. */
export function checkCallback(what: string, value: unknown): void {
  if (value && typeof value !== 'function') refuse(what, 'a function', value);
}

/** Accepts whatever converts to a number, such as an environment variable. A falsy value other than 0 counts as omitted. */
export function optionalNumber(what: string, value: unknown): number | undefined {
  if (!value && value !== 0) return undefined;
  const number = tryOr(() => Number(value), Number.NaN);
  return Number.isNaN(number) ? refuse(what, 'a number', value) : number;
}

export function checkSignal(what: string, value: AbortSignal | undefined): void {
  if (value !== undefined && value !== null && typeof value.addEventListener !== 'function')
    refuse(what, "an AbortSignal, such as a controller's signal", value);
}

/** @throws CodedError `ERR_ARGUMENT` */
export function refuse(what: string, expected: string, value: unknown): never {
  throw new CodedError('ERR_ARGUMENT', `${what} must be ${expected}, not ${shown(value)}`);
}

function shown(value: unknown): string {
  if (value === null || value === undefined || Number.isNaN(value)) return String(value);
  if (typeof value !== 'object') return `a ${typeof value}`;
  const { constructor: made } = value as { readonly constructor?: { readonly name?: unknown } };
  return typeof made?.name === 'string' ? `an object of type ${made.name}` : 'an object';
}
