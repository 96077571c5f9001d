import type { PortCheck } from '../../api/serving.ts';
import { readPort, splitHostPort } from '../../base/host-port.ts';
import type { CheckSpec, HttpOptions } from './spec.ts';

/** Any other header may be a credential. */
const PUBLIC_HEADER = /^(?:host|accept|user-agent|x-forwarded-.*)$/i;

/** Returns the HTTP and TCP checks, as far as a balancer may repeat them. */
export function portChecksOf(specs: readonly CheckSpec[]): PortCheck[] {
  return specs.flatMap(({ kind, target, http, timeoutMs }) => {
    if (http !== undefined) return httpCheck(http, timeoutMs);
    return kind === 'tcp' ? { port: readPort(splitHostPort(target).port) } : [];
  });
}

function httpCheck({ url: text, method, headers }: HttpOptions, timeoutMs: number): PortCheck {
  const url = new URL(text);
  const isTls = url.protocol === 'https:';
  const port = Number(url.port || (isTls ? 443 : 80));
  // Without its credentials, the request would count as a failed login, and could get the balancer banned.
  const isPublic =
    url.username + url.password + url.search === '' &&
    headers.keys().every((name) => PUBLIC_HEADER.test(name));
  if (!isPublic || (method !== 'GET' && method !== 'HEAD')) return { port };
  const [, host = url.host] = headers.entries().find(([name]) => name.toLowerCase() === 'host') ?? [];
  return { port, http: { path: url.pathname, host, isTls, timeoutMs } };
}
