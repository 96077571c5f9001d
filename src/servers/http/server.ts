import { type AccessRules, refusalOf } from './access.ts';
import type { HttpBackend } from './backend.ts';
import { HttpListener, type ListenerOptions } from './listener.ts';
import { Histograms } from './metrics/histograms.ts';
import { sendRefusal } from './reply.ts';
import { refusalOfError, routesOf } from './routes.ts';

export { accessRules } from './access.ts';
export { keepListening } from './keep-listening.ts';
export { Histograms };

/**
 * The connection limit. The limit allows many browsers and scrapers, but leaves enough file descriptors for
 * gossip.
 */
const MAX_CLIENTS = 256;

export interface HttpServerOptions extends Omit<ListenerOptions, 'maxClients'> {
  readonly backend: HttpBackend;
  readonly access: AccessRules;
  /** Histograms of the node's measurements since the agent started. */
  readonly measured: Histograms;
  /** Reads the web UI's files, keyed by path. */
  readonly page: () => ReadonlyMap<string, Uint8Array>;
  readonly maxClients?: number;
}

/** Serves the HTTP API and the web UI. Rejects with the system error if the address cannot be bound. */
export async function listenHttp(options: HttpServerOptions): Promise<HttpListener> {
  const { histograms } = options.measured;
  const routes = routesOf({ ...options, histograms, port: () => listener.port });
  const listener: HttpListener = await HttpListener.listen(
    { maxClients: MAX_CLIENTS, ...options },
    {
      name: 'http',
      refusalOf: (request) => refusalOf(request, options.access),
      serve: async (request, response) => void (await routes.lookup(request, response)),
      refusalOfError,
      sendRefusal,
    },
  );
  return listener;
}
