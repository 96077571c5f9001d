import type { IncomingMessage } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { isOurs } from '../../system/clients/connection-limit.ts';
import { constantTimeEqual } from '../../system/clients/constant-time.ts';
import { peerUser } from '../../system/clients/socket-owner.ts';
import type { Refusal } from './reply.ts';

export interface AccessRules {
  /** Allowed `Host` names, in addition to `localhost` and IP addresses. */
  readonly hosts: readonly string[];
  /** The bearer token that clients must send. Empty if no token is required. */
  readonly token: string;
  /** True for a client that may read without a token. */
  readonly mayRead: (socket: Socket) => Promise<boolean>;
  /** Finds a token that the client has sent in another way than as a bearer token. */
  readonly otherToken?: (request: IncomingMessage) => string | undefined;
}

export function accessRules(
  { hosts, token }: Pick<AccessRules, 'hosts' | 'token'>,
  { rpcOthers, rpcAuth }: { readonly rpcOthers: string; readonly rpcAuth: string },
): AccessRules {
  // Untrusted local users need a token to read over HTTP, unless they may already read from the RPC port without a key.
  const isOpen = rpcOthers !== 'none' && rpcAuth === '';
  return { hosts, token, mayRead: async (socket) => isOpen || isOurs(await clientUser(socket)) };
}

const USERS = new WeakMap<Socket, Promise<number | undefined>>();

/** The user at the other end of a connection. The lookup is slow, so it runs once for each connection. */
export function clientUser(socket: Socket): Promise<number | undefined> {
  return USERS.getOrInsertComputed(socket, () => peerUser(socket));
}

/**
 * Paths that need no authentication. These are the liveness probe, the readiness probe and the web UI's static files.
 * The static files contain no data, and the web UI prompts for the token.
 */
const OPEN_PATHS = /^\/(?:livez|readyz|assets\/.*)?(?:\?|$)/;

export async function refusalOf(request: IncomingMessage, rules: AccessRules): Promise<Refusal | undefined> {
  const { method = '', headers, url = '' } = request;
  if (method !== 'GET' && method !== 'HEAD') {
    const error = `${method} is not allowed: the HTTP API is read-only`;
    return { reason: 'method', status: 405, error, headers: { allow: 'GET, HEAD' } };
  }
  if (isFromOtherSite(headers)) {
    return { reason: 'other-site', status: 403, error: 'cross-origin requests are not allowed' };
  }
  // The `Host` check prevents DNS rebinding. The check is unnecessary if a token is required, because an
  // attacker's site does not have the token. A request without the header, which HTTP/1.0 allows, is not from a browser.
  if (rules.token === '' && headers.host && !isOwnName(headers.host, rules.hosts)) {
    const error =
      'the name in the Host header is not allowed: use the IP address of the agent, or add the name to http_hosts';
    return { reason: 'host', status: 421, error };
  }
  return OPEN_PATHS.test(url) || (await isReader(request, rules)) ? undefined : unauthorized(rules);
}

/** True if the client may read member data. Other clients may read only the paths in `OPEN_PATHS`. */
export async function isReader(
  request: IncomingMessage,
  { token, mayRead, otherToken }: AccessRules,
): Promise<boolean> {
  if (token === '') return await mayRead(request.socket);
  const [, shown = ''] = /^bearer +(\S+)$/i.exec(request.headers.authorization ?? '') ?? [];
  return constantTimeEqual(otherToken?.(request) ?? shown, token);
}

function unauthorized({ token }: AccessRules): Refusal {
  if (token === '') {
    const error =
      "only root and the agent's user may read this endpoint, and the same rule applies to RPC. To allow other users, set http_token_file and give them the token";
    return { reason: 'user', status: 403, error };
  }
  const error = 'send the token from http_token_file in a header: Authorization: Bearer TOKEN';
  return { reason: 'token', status: 401, error, headers: { 'www-authenticate': 'Bearer' } };
}

/**
 * Uses the browser's headers to detect a cross-site request. Another site may link to this server, but may
 * not load a resource from this server.
 */
function isFromOtherSite(headers: IncomingMessage['headers']): boolean {
  const site = headers['sec-fetch-site'];
  return (site === 'cross-site' || site === 'same-site') && headers['sec-fetch-mode'] !== 'navigate';
}

/** `[::1]` */
const BRACKETED_ADDRESS = String.raw`\[[^\]]*\]`;
/** Captures the host without its port: `[::1]` in `[::1]:8080`, or `web-1` in `web-1:8080`. */
const HOST_HEADER = new RegExp(String.raw`^(${BRACKETED_ADDRESS}|[^:]*)(?::\d*)?$`);

/**
 * True if `Host` is an IP address, `localhost` or a name of this host. This check prevents DNS rebinding, in which an
 * attacker points their own domain at this server to bypass the same-origin policy. IP addresses are safe because the
 * attack needs a domain name.
 */
function isOwnName(host: string, names: readonly string[]): boolean {
  const [, name = ''] = HOST_HEADER.exec(host.toLowerCase()) ?? [];
  const address = name.startsWith('[') ? name.slice(1, -1) : name;
  return isIP(address) !== 0 || name === 'localhost' || names.some((own) => own.toLowerCase() === name);
}
