import { hostPort } from '../base/address.ts';
import type { HttpBackend } from '../http/backend.ts';
import type { HttpServer } from '../http/server.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { isOurs } from '../system/clients/connection-limit.ts';
import { peerUser } from '../system/clients/socket-owner.ts';
import { codeOf, systemText } from '../system/errors.ts';
import { ownerOfPort } from '../system/processes.ts';
import { sleep } from '../system/timers.ts';
import type { HttpConfig } from './config/config.ts';
import type { AgentContext } from './process-host.ts';

const RETRY_MS = 10_000;

interface RunningHttp {
  /** The number of rejected requests for each reason. Empty while the HTTP port is not bound. */
  readonly counters: ReadonlyMap<string, number>;
  readonly close: () => Promise<void>;
}

/**
 * Runs the HTTP server, if one is configured, until the agent stops. A node can be a member without HTTP. Startup
 * therefore does not wait for the server, and a failed bind is retried.
 */
export function startHttp(context: AgentContext, backend: HttpBackend): RunningHttp {
  const { http } = context.config();
  const ended = new AbortController();
  let server: HttpServer | undefined;
  const onListening = (open: HttpServer): void => {
    server = open;
  };
  const running = http && run(context, http, backend, onListening, ended.signal);
  return {
    get counters() {
      return server?.counters ?? new Map();
    },
    async close() {
      ended.abort();
      await running;
    },
  };
}

async function run(
  context: AgentContext,
  http: HttpConfig,
  backend: HttpBackend,
  onListening: (server: HttpServer) => void,
  until: AbortSignal,
): Promise<void> {
  const { log, config, metrics, processHost } = context;
  const { HttpServer: Server, Histograms } = await import('../http/server.ts');
  const measured = new Histograms();
  if (metrics !== undefined) metrics.listener = measured;
  const { host, port, hosts, token } = http;
  const { rpcOthers, rpcAuth } = config();
  // Untrusted local users need a token to read over HTTP, unless they may already read from the RPC port without a key.
  const isOpen = rpcOthers !== 'none' && rpcAuth === '';
  const options = {
    backend,
    host,
    port,
    measured,
    page: processHost.page ?? (() => new Map()),
    access: { hosts, token, mayRead: async (socket) => isOpen || isOurs(await peerUser(socket)) },
    onError: (text) => log.write('WARN', 'agent', `HTTP: ${oneLine(text)}`),
  } satisfies Parameters<typeof Server.listen>[0];
  let lastError = '';
  while (!until.aborted) {
    try {
      await using server = await Server.listen(options);
      onListening(server);
      const address = hostPort({ ip: host, port: server.port });
      log.write('INFO', 'agent', `HTTP server listening on http://${address}/`);
      await sleep(Number.POSITIVE_INFINITY, { signal: until, ref: false });
    } catch (error) {
      const why = systemText(error);
      if (why !== lastError) log.write('WARN', 'agent', listenError(http, why, codeOf(error)));
      lastError = why;
      await sleep(RETRY_MS, { signal: until, ref: false });
    }
  }
}

function listenError({ host, port }: HttpConfig, why: string, code: string): string {
  const owner = code === 'EADDRINUSE' ? ownerOfPort({ ip: host, port }, ['tcp']) : undefined;
  const by = owner === undefined ? '' : ` (by ${owner})`;
  return `HTTP cannot listen at ${hostPort({ ip: host, port })}: ${why}${by}; the agent keeps running and will retry`;
}
