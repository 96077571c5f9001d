import type { HttpBackend } from '../http/backend.ts';
import type { Listening } from '../http/keep-listening.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import type { HttpConfig } from './config/config.ts';
import type { AgentContext } from './process-host.ts';

/** Runs the HTTP server, if one is configured, until the agent stops. Startup does not wait for the server. */
export function startHttp(context: AgentContext, backend: HttpBackend): Omit<Listening, 'error'> {
  const { http } = context.config();
  let listening: Listening | undefined;
  const loaded =
    http &&
    load(context, http, backend).then((started) => {
      listening = started;
    });
  return {
    get counters() {
      return listening?.counters ?? new Map();
    },
    async close() {
      await loaded;
      await listening?.close();
    },
  };
}

async function load(context: AgentContext, http: HttpConfig, backend: HttpBackend): Promise<Listening> {
  const { log, config, metrics, processHost } = context;
  const { accessRules, Histograms, keepListening, listenHttp } = await import('../http/server.ts');
  const measured = new Histograms();
  if (metrics !== undefined) metrics.listener = measured;
  const { host, port } = http;
  const options = {
    backend,
    host,
    port,
    measured,
    page: processHost.page ?? (() => new Map()),
    access: accessRules(http, config()),
    onError: (text) => log.write('WARN', 'agent', `HTTP: ${oneLine(text)}`),
  } satisfies Parameters<typeof listenHttp>[0];
  return keepListening({
    label: 'HTTP',
    host,
    port,
    listen: () => listenHttp(options),
    log: (level, text) => log.write(level, 'agent', text),
  });
}
