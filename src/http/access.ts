import type { IncomingMessage } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { constantTimeEqual } from '../system/clients/constant-time.ts';
import type { Refusal } from './reply.ts';

/** Who may read what the server tells. */
export interface AccessRules {
  /** Names that browsers may call this host by, besides `localhost` and addresses. */
  readonly hosts: readonly string[];
  /** What clients must show; empty for nothing. */
  readonly token: string;
  /** True for a client that may read without a token. */
  readonly mayRead: (socket: Socket) => Promise<boolean>;
}

/**
 * What strangers may have: yes or no for whatever starts containers, and the files of the page, which hold no data. The page
 * asks people for the token.
 */
const OPEN_PATHS = /^\/(?:livez|readyz|assets\/.*)?(?:\?|$)/;

/** Why a request is not answered, or undefined when it is. */
export async function refusalOf(request: IncomingMessage, rules: AccessRules): Promise<Refusal | undefined> {
  const { method = '', headers, url = '' } = request;
  if (method !== 'GET' && method !== 'HEAD') {
    const error = `${method} is not allowed: the HTTP API is read-only`;
    return { reason: 'method', status: 405, error, headers: { allow: 'GET, HEAD' } };
  }
  if (isFromOtherSite(headers)) {
    return { reason: 'other-site', status: 403, error: 'cross-origin requests are not allowed' };
  }
  // No other site knows the token, by whatever name it led a browser here.
  if (rules.token === '' && !isOwnName(headers.host, rules.hosts)) {
    const error = `the name in the Host header is not allowed: use the IP address of the agent, or add the name to http_hosts`;
    return { reason: 'host', status: 421, error };
  }
  return OPEN_PATHS.test(url) || (await isReader(request, rules)) ? undefined : unauthorized(rules);
}

/** True for a client that may read about members, and not only whether all is well. */
export async function isReader(request: IncomingMessage, { token, mayRead }: AccessRules): Promise<boolean> {
  if (token === '') return await mayRead(request.socket);
  const [, shown = ''] = /^bearer +(\S+)$/i.exec(request.headers.authorization ?? '') ?? [];
  return constantTimeEqual(shown, token);
}

function unauthorized({ token }: AccessRules): Refusal {
  if (token === '') {
    const error =
      "only root and the agent's user may read this, as over RPC: set http_token_file to allow other users who have the token";
    return { reason: 'user', status: 403, error };
  }
  const error = 'send the token from http_token_file in a header: Authorization: Bearer TOKEN';
  return { reason: 'token', status: 401, error, headers: { 'www-authenticate': 'Bearer' } };
}

/** Browsers say where a request comes from. A link may lead here, but no other page may load anything. */
function isFromOtherSite(headers: IncomingMessage['headers']): boolean {
  const site = headers['sec-fetch-site'];
  return (site === 'cross-site' || site === 'same-site') && headers['sec-fetch-mode'] !== 'navigate';
}

/**
 * True when `Host` is an address, `localhost` or a name of this host. A site can let its own name point here, and its page
 * would then be one of ours to the browser; but it can do so with no address.
 */
function isOwnName(host = '', names: readonly string[]): boolean {
  const [, name = ''] = /^(\[[^\]]*\]|[^:]*)(?::\d*)?$/.exec(host.toLowerCase()) ?? [];
  const address = name.startsWith('[') ? name.slice(1, -1) : name;
  return isIP(address) !== 0 || name === 'localhost' || names.some((own) => own.toLowerCase() === name);
}
