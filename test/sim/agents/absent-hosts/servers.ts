import { vi } from 'vitest';
import { startServers } from '../../../../src/agent/start/servers.ts';
import { consulFeature } from '../../../../src/features/consul/feature.ts';
import { clusterAccess } from '../../../../src/features/dns/cluster-access.ts';
import { dnsFeature } from '../../../../src/features/dns/feature.ts';
import type { ListenerOptions } from '../../../../src/features/dns/server/listener.ts';
import { healthFeature } from '../../../../src/features/health/feature.ts';
import { type HttpApi, HttpListener } from '../../../../src/servers/http/listener.ts';
import { dnsQuery, summary } from '../../../support/dns.ts';
import { outsideOf, runToEnd } from '../../platform/run.ts';
import type { Host } from '../host.ts';
import type { Workload } from '../workload.ts';
import { dnsListeners } from './dns-listener.ts';

/**
 * Runs the shipped DNS server, Consul API and HTTP API on one simulated host. Only their sockets are replaced, for which
 * the test file must mock the DNS listener and `startRpc`.
 */
export class Servers implements Workload {
  readonly #host: Host;
  readonly #apis = new Map<string, HttpApi>();
  #dns: ListenerOptions | undefined;

  constructor(host: Host) {
    this.#host = host;
    Object.assign(host.config, {
      dns_addr: '127.0.0.1:8600',
      consul_addr: '127.0.0.1:8500',
      http_addr: '127.0.0.1:7470',
    });
    vi.spyOn(HttpListener, 'listen').mockImplementation(async ({ port }, api) => {
      this.#apis.set(api.name, api);
      return { port, counters: new Map(), [Symbol.asyncDispose]: async () => undefined } as never;
    });
  }

  readonly hostFeatures: NonNullable<Workload['hostFeatures']> = (agent, host, sources) => {
    if (agent.host !== this.#host) return {};
    const { add, ownerReports, problems, refreshProblems } = sources;
    const view = clusterAccess(host, ownerReports);
    return {
      dns: add(dnsFeature(host, view)),
      consul: add(consulFeature(host, view)),
      health: add(healthFeature(host, problems, refreshProblems)),
      remote: { start: () => undefined },
    };
  };

  readonly adapters: NonNullable<Workload['adapters']> = (agent) => {
    if (agent.host !== this.#host) return {};
    return {
      // The servers load their modules on demand.
      startServers: (lifecycle, features, context) =>
        outsideOf(this.#host.stage.world, async () => {
          agent.features = features;
          const started = await startServers(lifecycle, features, context);
          await vi.dynamicImportSettled();
          this.#dns = dnsListeners.pop();
          return started;
        }),
    };
  };

  /** Returns the addresses of a name, or else the response code. */
  resolve(name: string): string {
    const dns = this.#dns as ListenerOptions;
    return summary(dns.respond(dns.clock.now(), dnsQuery(name), 'tcp'));
  }

  /** Returns the JSON body of a response with status 200, or else the status. */
  async get<T>(name: 'http' | 'consul', url: string): Promise<T | number> {
    const api = this.#apis.get(name) as HttpApi;
    let body = '';
    const request = { method: 'GET', url, headers: {}, socket: { setTimeout() {} } };
    const response = {
      statusCode: 0,
      setHeader() {},
      once() {},
      end(sent: string | Uint8Array) {
        body = Buffer.from(sent).toString();
      },
    };
    try {
      await runToEnd(this.#host.stage.world, api.serve(request as never, response as never));
    } catch (error) {
      const refusal = api.refusalOfError(error);
      if (refusal === undefined) throw error;
      return refusal.status;
    }
    return response.statusCode === 200 ? JSON.parse(body) : response.statusCode;
  }
}
