import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';

const MAX_REQUEST_MS = 15_000;

export type Method = 'GET' | 'POST';

export interface Listener {
  readonly host: string;
  readonly port: number;
}

/** Sends a request on a new connection, and resolves when the response's header has arrived. */
export async function send(
  listener: Listener,
  path: string,
  { method = 'GET', signal }: { method?: Method; signal?: AbortSignal } = {},
): Promise<IncomingMessage> {
  const request = httpRequest({
    ...listener,
    method,
    path,
    agent: false,
    headers: { cookie: 'S=web2' },
    ...(signal && { signal }),
  });
  request.on('error', () => request.destroy());
  request.end(method === 'POST' ? 'item=1' : undefined);
  const [response] = await once(request, 'response');
  return response.resume();
}

/** Resolves with the host that has answered, or with undefined if the request has failed. */
export function servedBy(
  listener: Listener,
  path: string,
  { method = 'GET', timeoutMs = MAX_REQUEST_MS }: { method?: Method; timeoutMs?: number } = {},
): Promise<string | undefined> {
  return send(listener, `${path}?${listener.port}`, { method, signal: AbortSignal.timeout(timeoutMs) }).then(
    ({ statusCode, headers }) => (statusCode === 200 ? `${headers['by']}` : undefined),
    () => undefined,
  );
}
