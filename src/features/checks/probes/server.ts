// The probe with which a balancer's agent tries a server.

import { once } from 'node:events';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { CheckResult } from '../../../api/checks.ts';
import type { PortCheck } from '../../../api/serving.ts';
import { hostPort } from '../../../base/address.ts';
import type { ProbeResult, ProbeServer } from '../../../feature-api/pools.ts';
import { requestText } from './http-request.ts';
import { ResponseReader } from './http-response.ts';
import { withTimeout } from './network.ts';

const CONNECT_TIMEOUT_MS = 2_000;
const MAX_HTTP_TIMEOUT_MS = 10_000;
const MAX_RESPONSE_BYTES = 1 << 16;
/** Another member has sent the path and the host, so they must not be able to add lines to the request. */
const PATH = /^\/[!-~]{0,1023}$/;
const HOST = /^[!-~]{0,260}$/;
const PASSED: CheckResult = { verdict: 'passing', text: '', output: '' };

type Request = NonNullable<PortCheck['http']>;

/** Any status below 500 is an answer, because an application may hide its health page from other hosts. */
export const probeServer: ProbeServer = async (server, request, until) => {
  const target = hostPort(server);
  using sockets = new DisposableStack();
  const own = (socket: Socket): Socket =>
    sockets.adopt(
      socket.on('error', () => undefined),
      () => socket.destroy(),
    );
  let socket: Socket | undefined;
  const opened = await withTimeout(CONNECT_TIMEOUT_MS, until, async (signal) => {
    const attempt = own(connect({ host: server.ip, port: server.port }));
    await once(attempt, 'connect', { signal }).catch((error) => Promise.reject(signal.reason ?? error));
    socket = attempt;
    return PASSED;
  });
  if (socket === undefined)
    return { outcome: opened.isRefused ? 'refused' : 'silent', text: `${target}: ${opened.text}` };
  if (request === undefined || !PATH.test(request.path) || !HOST.test(request.host))
    return { outcome: 'answered', text: '' };
  let status = 0;
  const { verdict, text } = await withTimeout(
    Math.min(request.timeoutMs, MAX_HTTP_TIMEOUT_MS),
    until,
    async (signal) => {
      // An attempt that is repeated after a stall of the agent needs a new connection.
      const plain = socket ?? own(connect({ host: server.ip, port: server.port }));
      socket = undefined;
      status = await statusOf(request.isTls ? own(secured(plain, request)) : plain, request, signal);
      return PASSED;
    },
  );
  const failure = (outcome: ProbeResult['outcome'], cause: string): ProbeResult => ({
    outcome,
    text: `GET ${request.path} at ${target}: ${cause}`,
  });
  if (verdict === 'failing') return failure('garbled', text);
  if (status >= 500) return failure('error', `HTTP ${status}`);
  if (status < 400) return { outcome: 'answered', text: '' };
  return { ...failure('answered', `HTTP ${status}`), denial: status };
};

/** The certificate is not verified, because the request has no secret and only the status is used. */
function secured(socket: Socket, { host }: Request): Socket {
  const name = URL.parse(`https://${host}`)?.hostname.replace(/^\[|\]$/g, '');
  return connectTls({
    socket,
    ...(name && isIP(name) === 0 && { servername: name }),
    ALPNProtocols: ['http/1.1'],
    rejectUnauthorized: false,
  });
}

/** Reads the response to its end, because an early close makes many applications log an error. */
async function statusOf(socket: Socket, { path, host }: Request, signal: AbortSignal): Promise<number> {
  const response = new ResponseReader();
  const url = new URL(`http://server${path}`);
  signal.addEventListener('abort', () => socket.destroy(signal.reason), { once: true });
  socket.write(requestText({ url, method: 'GET', headers: [['Host', host]] }));
  try {
    let received = 0;
    for await (const bytes of socket as AsyncIterable<Buffer>) {
      response.push(bytes);
      received += bytes.length;
      if (response.isDone || received > MAX_RESPONSE_BYTES) break;
    }
  } catch (error) {
    if (response.status === undefined) throw error;
  }
  response.end();
  if (response.status === undefined) throw new Error('no HTTP response');
  return response.status;
}
