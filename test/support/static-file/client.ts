import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';

const MAX_REQUEST_MS = 15_000;

export interface Listener {
  readonly host: string;
  readonly port: number;
}

/** Sends a GET on a new connection, and resolves when the response's header has arrived. */
export async function send(listener: Listener, path: string, signal?: AbortSignal): Promise<IncomingMessage> {
  const request = get({
    ...listener,
    path,
    agent: false,
    headers: { cookie: 'S=web2' },
    ...(signal && { signal }),
  });
  request.on('error', () => request.destroy());
  const [response] = await once(request, 'response');
  return response.resume();
}

/** Resolves with the host that has answered, or with undefined if the request has failed. */
export function servedBy(
  listener: Listener,
  path: string,
  timeoutMs = MAX_REQUEST_MS,
): Promise<string | undefined> {
  return send(listener, `${path}?${listener.port}`, AbortSignal.timeout(timeoutMs)).then(
    ({ statusCode, headers }) => (statusCode === 200 ? `${headers['by']}` : undefined),
    () => undefined,
  );
}
