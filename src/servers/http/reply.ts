import type { ServerResponse } from 'node:http';
import { jsonText } from '../../base/text.ts';

/**
 * Security headers sent with every response. These headers restrict the web UI to same-origin resources, and
 * prevent other sites from embedding, loading or reading responses.
 */
export const HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store',
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "font-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; '),
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

export interface Refusal {
  /** The name of the counter that this refusal increments. */
  readonly reason?: string;
  readonly status: number;
  /** The error message, with a suggested fix. */
  readonly error: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const JSON_TYPE = 'application/json; charset=utf-8';

export function sendJson(response: ServerResponse, value: unknown, status = 200): void {
  send(response, `${jsonText(value)}\n`, JSON_TYPE, status);
}

/**
 * Sends a list whose items are created one at a time. Thousands of items at once would outlive the heap's small young
 * generation, and collecting them would cost more than the reply.
 */
export function sendJsonList(response: ServerResponse, items: Iterable<object>): void {
  send(response, `[${Array.from(items, jsonText).join(',')}]\n`, JSON_TYPE);
}

export function sendText(response: ServerResponse, text: string, status = 200): void {
  send(response, text, 'text/plain; charset=utf-8', status);
}

/** Sends the error and closes the connection, because the client may have sent more data. */
export function sendRefusal(response: ServerResponse, { status, error, headers = {} }: Refusal): void {
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  response.setHeader('connection', 'close');
  sendJson(response, { error }, status);
}

export function send(response: ServerResponse, body: string | Uint8Array, type: string, status = 200): void {
  response.statusCode = status;
  response.setHeader('content-type', type);
  response.setHeader('content-length', Buffer.byteLength(body));
  response.end(body);
}
