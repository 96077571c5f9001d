import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HealthProblem } from '../../api/health.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { type AccessRules, accessRules, refusalOf } from '../../servers/http/access.ts';
import { keepListening } from '../../servers/http/keep-listening.ts';
import { type HttpApi, HttpListener } from '../../servers/http/listener.ts';
import { type Refusal, send, sendText } from '../../servers/http/reply.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import type { ClusterAccess } from '../dns/server/live-view.ts';
import { Answers, type Reply } from './answers.ts';
import type { ConsulConfig } from './config.ts';
import { parseQuery, splitUrl } from './query.ts';
import { RefusalError, unsupported } from './refusal.ts';
import { Watchers } from './watchers.ts';

/**
 * Clients keep one connection open for each service that they watch. If all of them disconnect at once, Node.js blocks
 * for about 0.2 ms per connection, so a higher limit could make the agent miss a probe.
 */
const MAX_CLIENTS = 2_500;

export interface ConsulServer {
  problems(): readonly HealthProblem[];
  counters(): ReadonlyMap<string, number>;
  close(): Promise<void>;
}

export function startServer(
  agent: FeatureHost<ConsulConfig>,
  clusterAccess: ClusterAccess,
  config: NonNullable<ConsulConfig['consul']> & Pick<ConsulConfig, 'rpcOthers' | 'rpcAuth'>,
): ConsulServer {
  const { host, port } = config;
  const ended = new AbortController();
  const datacenter = (): string => agent.config().values.dns_datacenter.toLowerCase();
  const sources = {
    view: clusterAccess,
    settings: agent.clusterSettings,
    datacenter,
    wall: () => agent.clock.wall(),
  };
  const answers = new Answers(sources, () => watchers.recheck(), ended.signal);
  const watchers: Watchers = new Watchers(answers, clusterAccess.clock);
  const api = consulApi(watchers, accessRules(config, config));
  const log = (level: 'INFO' | 'WARN', text: string): void => agent.log.write(level, 'agent', oneLine(text));
  const onError = (text: string): void => log('WARN', `Consul API: ${text}`);
  const listen = (): Promise<HttpListener> =>
    HttpListener.listen({ host, port, onError, maxClients: clientLimit() }, api);
  const listening = keepListening({ label: 'Consul API', host, port, listen, log });
  const next = 'stop the program that uses the port, or change consul_addr';
  return {
    problems: () =>
      listening.error === undefined
        ? answers.problems()
        : [{ what: 'consul', severity: 'critical', text: `the ${listening.error}`, next }],
    counters: () => listening.counters,
    async close() {
      await listening.close();
      ended.abort();
    },
  };
}

export function consulApi(watchers: Pick<Watchers, 'answer'>, rules: AccessRules): HttpApi {
  const access = { ...rules, otherToken: consulToken };
  return {
    name: 'consul',
    async refusalOf(request) {
      const { method = '', url = '' } = request;
      if (method !== 'GET' && method !== 'HEAD') return unsupported(method, splitUrl(url).path).refusal;
      const refusal = await refusalOf(request, access);
      return refusal?.reason === 'token' ? WRONG_TOKEN : refusal;
    },
    async serve({ url = '', socket }, response) {
      const query = parseQuery(url);
      const gone = new Promise<void>((resolve) => response.once('close', resolve));
      // A blocking query is silent for longer than the listener's timeout.
      const { timeout = 0 } = socket;
      socket.setTimeout(0);
      await watchers.answer(query, gone, (reply) => {
        socket.setTimeout(timeout);
        sendReply(response, reply);
      });
    },
    refusalOfError: (error) => (error instanceof RefusalError ? error.refusal : undefined),
    sendRefusal(response, { status, error }) {
      response.setHeader('connection', 'close');
      sendText(response, error, status);
    },
  };
}

/** Consul's clients treat status 401 as "access control is disabled". */
const WRONG_TOKEN: Refusal = {
  reason: 'token',
  status: 403,
  error: "Permission denied: set the client's Consul token to the content of the agent's http_token_file",
};

function consulToken({ url = '', headers }: IncomingMessage): string | undefined {
  // A token has no spaces, so a space stands for a `+` that the client did not encode.
  return (
    splitUrl(url).parameters.get('token')?.replaceAll(' ', '+') ||
    headers['x-consul-token']?.toString() ||
    undefined
  );
}

function sendReply(response: ServerResponse, { body, type, status, index }: Reply): void {
  if (index !== undefined) {
    response.setHeader('X-Consul-Index', index);
    response.setHeader('X-Consul-KnownLeader', 'true');
    response.setHeader('X-Consul-LastContact', '0');
    response.setHeader('X-Consul-Effective-Consistency', 'stale');
  }
  send(response, body, type, status);
}

/** Leaves half of the process's file descriptors for gossip and everything else. */
function clientLimit(): number {
  let limits = '';
  try {
    limits = readFileSync('/proc/self/limits', 'latin1');
  } catch {
    // Only Linux has this file.
  }
  const [, files = 'Infinity'] = /^Max open files +(\d+)/m.exec(limits) ?? [];
  return Math.min(MAX_CLIENTS, Math.floor(Number(files) / 2));
}
