// Parses `host:port` with the rules and error messages of Go's `net` package.

import { CodedError } from './errors.ts';

export const MAX_PORT = 65_535;

/** Lets a caller that has a default port add it. */
export class MissingPortError extends CodedError {
  constructor(address: string) {
    super('ERR_ADDRESS', `address ${address}: missing port in address`);
  }
}

/**
 * Splits `host:port`. Both parts may be empty. An IPv6 address needs brackets, as in `[::1]:7946`.
 *
 * @throws CodedError `ERR_ADDRESS` with Go's text: `address X: missing port in address`, …
 */
export function splitHostPort(text: string): { readonly host: string; readonly port: string } {
  const fail = (why: string): never => {
    throw new CodedError('ERR_ADDRESS', `address ${text}: ${why} in address`);
  };
  const colon = text.lastIndexOf(':');
  if (colon < 0) throw new MissingPortError(text);
  if (text.startsWith('[')) {
    const end = text.indexOf(']');
    if (end < 0) return fail("missing ']'");
    if (text[end + 1] !== ':') throw new MissingPortError(text);
    if (end + 1 !== colon) return fail('too many colons');
    return { host: text.slice(1, end), port: text.slice(colon + 1) };
  }
  if (text.indexOf(':') !== colon) return fail('too many colons');
  if (text.includes('[')) return fail("unexpected '['");
  if (text.includes(']')) return fail("unexpected ']'");
  return { host: text.slice(0, colon), port: text.slice(colon + 1) };
}

/**
 * Parses a port number. Returns 0 for the empty string.
 * @throws CodedError `ERR_ADDRESS` with Go's error message
 */
export function readPort(text: string): number {
  if (text === '') return 0;
  if (!/^[+-]?\d+$/.test(text)) throw new CodedError('ERR_ADDRESS', `address tcp/${text}: unknown port`);
  const port = Number(text);
  if (port < 0 || port > MAX_PORT) throw new CodedError('ERR_ADDRESS', `address ${text}: invalid port`);
  return port;
}

/** Maps `localhost` to 127.0.0.1, where Serf's clients expect a listener. The system resolver may return ::1 first. */
export function pinLocalhost(host: string): string {
  return host === 'localhost' ? '127.0.0.1' : host;
}
