import type { RegisterRequest } from '../../../../src/api/local-services.ts';
import { outOfService } from '../../../../src/api/service.ts';
import type { ServiceInstance } from '../../../../src/api/services.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { Agent } from '../agent.ts';
import type { FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import { attempt, isSaved, Ledger } from '../ledger.ts';
import { pick, type Stage } from '../stage.ts';
import type { Action, Workload } from '../workload.ts';

/** The configured service, which has a check and can be in maintenance. */
const SITE = 'site';
const SITE_CHECK = 'site-check';
/** Each registered service has its own ID, which consists of this prefix and its port. */
const REGISTERED = 'worker';
const MAINTENANCE = 'maintenance of site';

/** The registered services, and the maintenance of the configured service. */
function localState({ features }: Agent): ReadonlyMap<string, string> {
  const state = new Map<string, string>();
  for (const { id, source, expires, maintenance } of features.services.operations['local-services']()
    .services) {
    if (source === 'registration')
      state.set(id, expires === undefined ? 'registered' : 'registered with a TTL');
    if (id === SITE && maintenance !== undefined) state.set(MAINTENANCE, `on (${maintenance.reason})`);
  }
  return state;
}

/** The services of this workload that an agent lists for a host. */
function listed({ features }: Agent, { name }: Host): readonly ServiceInstance[] {
  const member = features.host.cluster.directory.member(name);
  const all = member === undefined ? [] : features.host.services.instancesOf(member);
  return all.filter((instance) => instance.name === SITE || instance.name === REGISTERED);
}

/** What the workload knows about the services of one host. */
interface Site {
  readonly ledger: Ledger;
  /** The registrations that have been sent and not withdrawn, oldest first. */
  readonly requests: RegisterRequest[];
  /** The port of the configured service. */
  port: number;
  failsUntil: Millis;
}

/**
 * Changes services through registrations, reloads, checks and maintenance. Checks the invariants of `Ledger`, that all
 * catalogs converge to the truth, and that a member never lists a service again after it has seen a later one.
 */
export class ServicesWorkload implements Workload {
  readonly commands: Readonly<Record<string, Action>> = {
    'services register': (host) => this.register(host),
    'services register -ttl': (host, forMs) => this.register(host, 1_000 + forMs),
    'renew or update a registration': (host) => {
      const request = this.#siteOf(host).requests.at(-1);
      if (request === undefined) return;
      const { ttlMs: _, ...lasting } = request;
      this.#send(host, pick(host.stage.random, [request, request, lasting]));
    },
    'services deregister': (host) => this.deregister(host),
    'maint on -service': (host, forMs) =>
      this.#setMaintenance(host, true, pick(host.stage.random, [0, forMs])),
    'maint off -service': (host) => this.#setMaintenance(host, false, 0),
    'failing service': (host, forMs) => this.failCheck(host, forMs),
    'reload with a changed service': (host) => {
      this.reconfigure(host);
      host.reload();
    },
  };
  readonly #stage: Stage;
  readonly #sites = new Map<Host, Site>();
  /** The agents whose catalog has changed since the last check. */
  readonly #changed = new Set<Agent>();
  /** For each agent, the highest port that it has seen of each host. Every definition gets a higher port. */
  readonly #highest = new WeakMap<Agent, Map<Host, number>>();
  /** The ports that each host announces. */
  readonly #announced = new Map<Host, readonly number[]>();
  /** For each port that is no longer announced, the highest port that its host had announced before. */
  readonly #removed = new Map<number, number>();
  /** The ports that a host has announced again, because it had not saved their removal. */
  readonly #revived = new Set<number>();
  readonly #highestAnnounced = new Map<Host, number>();
  #lastPort = 1_024;

  constructor(stage: Stage) {
    this.#stage = stage;
    for (const host of stage.hosts) {
      this.#sites.set(host, { ledger: new Ledger(host, localState), requests: [], port: 0, failsUntil: 0 });
      const check = { command: [SITE_CHECK], interval: '3s', failures: 1, passes: 1 };
      host.config.checks = { ...(host.config.checks as object), [SITE_CHECK]: check };
      this.reconfigure(host);
    }
    stage.scripts.set(SITE_CHECK, ({ agent }) => ({
      tookMs: 1,
      code: stage.world.now < this.#siteOf(agent.host).failsUntil ? 2 : 0,
    }));
  }

  register(host: Host, ttlMs?: Millis): void {
    const port = this.#newPort();
    const request = { name: REGISTERED, id: `${REGISTERED}-${port}`, port, ...(ttlMs && { ttlMs }) };
    this.#siteOf(host).requests.push(request);
    this.#send(host, request);
  }

  /** Deregisters the host's oldest registration. */
  deregister(host: Host): void {
    const { ledger, requests } = this.#siteOf(host);
    const id = requests.shift()?.id;
    if (id === undefined) return;
    const saved = ledger.change(id, undefined);
    attempt(
      host.call('service-deregister', { id }),
      (record) => this.#replied(record, saved),
      /^ERR_SERVICE$/,
    );
  }

  /** Gives the configured service a new port in the configuration file. */
  reconfigure(host: Host): void {
    const site = this.#siteOf(host);
    site.port = this.#newPort();
    const service = { port: site.port, checks: [SITE_CHECK] };
    host.config.services = { ...(host.config.services as object), [SITE]: service };
  }

  failCheck(host: Host, forMs: Millis): void {
    this.#siteOf(host).failsUntil = this.#stage.world.now + forMs;
    this.#stage.endAfter(forMs, () => undefined);
  }

  onFault(fault: FaultName, host: Host): void {
    this.#siteOf(host).ledger.onFault(fault);
  }

  onStart(agent: Agent): void {
    this.#siteOf(agent.host).ledger.onStart(agent);
    this.#highest.set(agent, new Map());
    this.#changed.add(agent);
    agent.features.host.services.onChange(() => this.#changed.add(agent));
  }

  check(): void {
    if (this.#changed.size === 0) return;
    const agents = [...this.#changed].filter(({ process }) => !process.hasEnded);
    this.#changed.clear();
    for (const agent of agents) this.#recordAnnouncement(agent);
    for (const agent of agents) for (const host of this.#stage.hosts) this.#checkReturns(agent, host);
  }

  unsettled() {
    const { hosts } = this.#stage;
    for (const host of hosts) {
      const expected = this.#expected(host);
      for (const { name, agent } of hosts) {
        const instances = agent?.running === undefined ? [] : agent.features.host.services.instances();
        const found = instances
          .filter((one) => one.node === host.name && (one.name === SITE || one.name === REGISTERED))
          .map(({ id, port, status }) => `${id}:${port}=${status}`)
          .sort()
          .join(' ');
        if (found === expected && agent?.features.host.services.pending().length === 0) continue;
        return {
          check: 'catalog-converges',
          text: `${name} lists '${found}' for ${host.name} instead of '${expected}'`,
        };
      }
    }
    return undefined;
  }

  #expected(host: Host): string {
    const { ledger, port } = this.#siteOf(host);
    const { lasting } = ledger;
    const self = host.agent?.running?.cluster.localMember();
    const status = (self && outOfService(self)) ?? 'passing';
    const workers = [...lasting.keys()].filter((id) => id !== MAINTENANCE);
    return [
      `${SITE}:${port}=${lasting.has(MAINTENANCE) ? 'maintenance' : status}`,
      ...workers.map((id) => `${id}:${id.slice(REGISTERED.length + 1)}=${status}`),
    ]
      .sort()
      .join(' ');
  }

  #send(host: Host, request: RegisterRequest): void {
    const { id = '', ttlMs } = request;
    const text = ttlMs === undefined ? 'registered' : 'registered with a TTL';
    const saved = this.#siteOf(host).ledger.change(id, text, ttlMs);
    attempt(host.call('service-register', request), (record) => this.#replied(record, saved));
  }

  #setMaintenance(host: Host, on: boolean, forMs: Millis): void {
    const reason = `work ${this.#newPort()}`;
    const saved = this.#siteOf(host).ledger.change(MAINTENANCE, on ? `on (${reason})` : undefined, forMs);
    attempt(host.call('service-maint', { service: SITE, on, reason, by: 'operator', forMs }), (records) => {
      for (const record of records) this.#replied(record, saved);
    });
  }

  #replied(record: { readonly notes: readonly string[] }, saved: () => void): void {
    if (isSaved(record)) saved();
    else this.#stage.count('service change that is not saved yet');
  }

  #recordAnnouncement(agent: Agent): void {
    const { host } = agent;
    const ports = listed(agent, host).map(({ port }) => port);
    const before = this.#announced.get(host) ?? [];
    if (ports.length === 0) return;
    const highest = this.#highestAnnounced.get(host) ?? 0;
    this.#highestAnnounced.set(host, Math.max(highest, ...ports));
    this.#announced.set(host, ports);
    for (const port of before) if (!ports.includes(port)) this.#removed.set(port, highest);
    for (const port of ports) if (this.#removed.has(port)) this.#revived.add(port);
    this.#siteOf(host).ledger.audit();
  }

  #checkReturns(agent: Agent, host: Host): void {
    const ports = listed(agent, host).map(({ port }) => port);
    const seen = this.#highest.get(agent) as Map<Host, number>;
    const highest = Math.max(seen.get(host) ?? 0, ...ports);
    seen.set(host, highest);
    // The protection relies on the wall clock (docs/protocol/services.md, section 5).
    if (this.#siteOf(host).ledger.hasWallStepped) return;
    const port = ports.find(
      (one) => highest > (this.#removed.get(one) ?? highest) && !this.#revived.has(one),
    );
    if (port !== undefined)
      this.#stage.fail('no-returned-service', `${agent.host.name} lists port ${port} of ${host.name} again`);
  }

  #newPort(): number {
    this.#lastPort += 1;
    return this.#lastPort;
  }

  #siteOf(host: Host): Site {
    return this.#sites.get(host) as Site;
  }
}
