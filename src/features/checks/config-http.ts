import type { BlockFields, Decoded } from '../../base/config-spec.ts';
import type { HttpOptions } from './spec.ts';

export const HTTP_FIELDS = {
  method: {
    type: 'string',
    default: 'GET',
    doc: 'The request method of an `http` check. The request has no body.',
  },
  headers: {
    type: 'map',
    doc: 'Request headers of an `http` check, such as `Host` or `Authorization`. The header values are never shown or logged.',
  },
  follow_redirects: {
    type: 'bool',
    default: true,
    doc: 'Follow up to 10 redirects on the same host and use the status of the final response. If `false`, a redirect response counts as passing.',
  },
  ca_file: {
    type: 'string',
    defaultText: "the host's trust store",
    doc: 'A PEM file with the CA certificates that an HTTPS check trusts. No other certificates are trusted.',
  },
  tls_server_name: {
    type: 'string',
    defaultText: 'the host in the URL',
    doc: 'The server name to send with SNI. The certificate must match this name.',
  },
  tls_skip_verify: { type: 'bool', default: false, doc: "Do not verify the server's certificate." },
} as const satisfies BlockFields;

type HttpFields = Decoded<typeof HTTP_FIELDS>;

/** The syntax of methods and header names (RFC 9110, 5.6.2). */
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

export function httpOptions(url: string, fields: HttpFields): HttpOptions {
  return {
    url,
    method: fields.method.toUpperCase(),
    headers: new Map([...(fields.headers ?? [])].map(([name, value]) => [name, value.trim()])),
    followRedirects: fields.follow_redirects,
    caFile: fields.ca_file || undefined,
    tlsServerName: fields.tls_server_name || undefined,
    tlsSkipVerify: fields.tls_skip_verify,
  };
}

/**
 * Returns the first error in the configuration of an HTTP check, or undefined if the configuration is valid. The error
 * message never contains a password or a header value.
 */
export function httpError(url: string, fields: HttpFields): string | undefined {
  const { method, headers, tlsServerName = '' } = httpOptions(url, fields);
  if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) {
    return `'http' is '${url.replace(/^(\w+:\/\/)?.*@/s, '$1***@')}': use a full URL, such as http://127.0.0.1:8080/health`;
  }
  if (!TOKEN.test(method)) return `'method' is '${fields.method}': write an HTTP method, such as HEAD`;
  if (!/^(?:[\w.-]{0,253}|[\da-f]*:[\da-f.]*:[\da-f:.]*)$/i.test(tlsServerName)) {
    return `'tls_server_name' is '${tlsServerName}': write a host name without a scheme or port, such as web.example.com`;
  }
  for (const [name, value] of headers) {
    if (!TOKEN.test(name))
      return `'headers' has an invalid header name: write headers like {"X-Name": "value"}`;
    if (/(?!\t)\p{Cc}/u.test(value)) {
      return `the value of header '${name}' contains a line break or control character: remove the character`;
    }
  }
  return undefined;
}

/**
 * Returns the URL with its password masked. If the URL has a user name but no password, the user name is masked,
 * because such a name is usually a token.
 */
export function maskedUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || (url.username === '' && url.password === '')) return text;
  if (url.password === '') url.username = '***';
  else url.password = '***';
  return url.href;
}
