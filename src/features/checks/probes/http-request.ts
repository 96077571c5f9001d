// Builds the initial request of an HTTP check and the requests that follow redirects.

import { isIP } from 'node:net';
import type { HttpOptions } from '../spec.ts';

export interface Request {
  readonly url: URL;
  readonly method: string;
  /** The configured headers and the URL's credentials. Names are case-insensitive. */
  readonly headers: readonly Header[];
}

type Header = readonly [name: string, value: string];

/** For these methods, some servers return status 411 if the request has no `Content-Length` header. */
const BODY_METHODS = ['POST', 'PUT', 'PATCH'];
const CREDENTIAL_HEADER = /^(?:authorization|cookie)$/i;

export function firstRequest({ url: text, method, headers }: HttpOptions): Request {
  const url = new URL(text);
  return { url, method, headers: withDefaults([...headers], basicAuth(url)) };
}

/**
 * The request that follows a redirect, or undefined if the redirect leads to another host.
 *
 * @throws Error if the location is invalid. The message omits the location, which may contain a secret.
 */
export function redirected(request: Request, status: number, location: string): Request | undefined {
  const { url: from } = request;
  if (!URL.canParse(location, from.href)) throw new Error(`HTTP ${status} with an invalid Location header`);
  const url = new URL(location, from);
  if (isVirtualHost(request, url)) {
    url.hostname = from.hostname;
    url.port = from.port;
  }
  if (url.hostname !== from.hostname) return undefined;
  if (!/^https?:$/.test(url.protocol)) throw new Error(`HTTP ${status} redirects to a URL that is not HTTP`);
  // Keep credentials only for the same origin or an upgrade to HTTPS. Another port may be another service.
  const keepsCredentials =
    url.origin === from.origin || (from.protocol === 'http:' && url.protocol === 'https:');
  const headers = request.headers.filter(([name]) => keepsCredentials || !CREDENTIAL_HEADER.test(name));
  return { url, method: methodAfter(request, status), headers: withDefaults(headers, basicAuth(url)) };
}

/**
 * The same request at the same address under the site's canonical name, if that is all that a redirect to another host
 * asks for. It has none of the configured headers, because the name may still belong to another site.
 */
export function canonicalRequest(
  request: Request,
  status: number,
  location: string,
): (Request & { readonly name: string }) | undefined {
  const { url: from, headers } = request;
  const to = new URL(location, from);
  const isUnnamed = from.hostname === 'localhost' || isIP(hostOf(from)) !== 0;
  if (!isUnnamed || headerValue(headers, 'Host') !== undefined) return undefined;
  // `port` is empty for the default port of either scheme.
  const isUpgrade = from.protocol === 'http:' && to.protocol === 'https:' && to.port === '';
  const keepsPort = to.port === from.port && (to.protocol === from.protocol || isUpgrade);
  if (!keepsPort || to.pathname !== from.pathname || to.search !== from.search) return undefined;
  const url = new URL(to);
  url.hostname = from.hostname;
  return { url, method: methodAfter(request, status), headers: [['Host', to.host]], name: hostOf(to) };
}

/** The URL's host without the brackets of an IPv6 address. */
export const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '');

function methodAfter({ method }: Request, status: number): string {
  return status === 307 || status === 308 || method === 'HEAD' ? method : 'GET';
}

/** Serializes the request. A configured header with an empty value removes the default header of that name. */
export function requestText({ url, method, headers }: Request): string {
  const all = withDefaults(headers, [
    ['Host', url.host],
    ['User-Agent', 'reeve'],
    ['Accept', '*/*'],
    ['Connection', 'close'],
    ...(BODY_METHODS.includes(method) ? [['Content-Length', '0'] as const] : []),
  ]);
  const lines = all.filter(([, value]) => value !== '').map(([name, value]) => `${name}: ${value}\r\n`);
  return `${method} ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join('')}\r\n`;
}

/** True if the host in `url` matches the configured `Host` header. nginx builds redirects from that header. */
function isVirtualHost({ url: from, headers }: Request, url: URL): boolean {
  const host = headerValue(headers, 'Host');
  const origin = `${from.protocol}//${host}`;
  if (host === undefined || url.protocol !== from.protocol || !URL.canParse(origin)) return false;
  const { hostname, port } = new URL(origin);
  return url.hostname === hostname && (url.port === port || url.port === from.port);
}

function basicAuth({ username, password }: URL): readonly Header[] {
  if (username === '' && password === '') return [];
  // Unlike `decodeURIComponent`, this decoding accepts a bare percent sign and bytes that are not UTF-8.
  const bytes = `${username}:${password}`.replace(/%([\da-f]{2})/gi, (_match, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return [['Authorization', `Basic ${Buffer.from(bytes, 'latin1').toString('base64')}`]];
}

function withDefaults(headers: readonly Header[], defaults: readonly Header[]): readonly Header[] {
  return [...defaults.filter(([name]) => headerValue(headers, name) === undefined), ...headers];
}

function headerValue(headers: readonly Header[], name: string): string | undefined {
  return headers.find(([other]) => other.toLowerCase() === name.toLowerCase())?.[1];
}
