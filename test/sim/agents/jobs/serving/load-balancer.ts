import type { Millis } from '../../../../../src/base/machine.ts';
import type { HaproxyState, Pool, ProbeServer } from '../../../../../src/feature-api/pools.ts';
import { Candidates } from '../../../../../src/features/render/pools/candidates.ts';
import { poolsIn } from '../../../../../src/features/render/pools/parse.ts';
import { sleep } from '../../../../../src/system/platform/clock.ts';
import { viewFilter } from '../../../../../src/view-policy/view.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import { Balancer } from '../balancer.ts';
import { releaseOf, type WebHost } from '../catch-up/web-host.ts';
import { JOB } from '../promise/monitor.ts';

export const PORT = 8080;
const CONNECT_TIMEOUT_MS: Millis = 2_000;
const FILTER = viewFilter({ tags: new Map([['role', 'web']]), service: 'in' });
const VARS = new Map([
  ['port', String(PORT)],
  ['provides', ''],
]);

export function releaseOn({ installed }: WebHost): string {
  const plan = installed.get(JOB);
  return plan ? releaseOf(plan) : 'image';
}

const endpointOf = ({ base }: WebHost): string => `${base.machine.address.ip}:${PORT}`;

/**
 * A load balancer with its own view of the web hosts. All of these releases pass the host's own check:
 * `local` listens on loopback, `rude` answers 500 to other hosts, and `unready` fails HAProxy's check.
 */
export class LoadBalancer {
  readonly host: Host;
  readonly kind: 'haproxy' | 'nginx';
  /** The hosts whose packets a firewall drops. */
  readonly unreachable = new Set<WebHost>();
  /** The servers that an operator has disabled. */
  readonly disabled = new Set<WebHost>();
  readonly backups = new Set<WebHost>();
  /** The servers that HAProxy's check rejects because of their role. */
  readonly standbys = new Set<WebHost>();
  /** The addresses of the static lines. */
  readonly staticLines: string[] = [];
  probes = 0;
  readonly #webs: readonly WebHost[];
  readonly #balancer: Balancer;
  readonly #checked = new Map<WebHost, 'up' | 'down'>();

  constructor(host: Host, kind: LoadBalancer['kind'], webs: readonly WebHost[]) {
    this.host = host;
    this.kind = kind;
    this.#webs = webs;
    this.#balancer = new Balancer(host);
  }

  get listed(): WebHost[] {
    return this.#webs.filter(({ name }) => !this.#balancer.excludedSince.has(name));
  }

  /** The servers that get requests now. */
  get routed(): WebHost[] {
    const enabled = this.listed.filter((web) => !this.disabled.has(web) && this.#checked.get(web) !== 'down');
    const active = enabled.filter((web) => !this.backups.has(web));
    // nginx retries a failed request on the backups.
    const isServed = active.some((web) => this.kind === 'haproxy' || this.request(web) === 'answered');
    return isServed ? active : enabled;
  }

  request(web: WebHost): 'answered' | 'refused' | 'silent' | 'error' {
    if (this.unreachable.has(web)) return 'silent';
    if (releaseOn(web).startsWith('local')) return 'refused';
    return releaseOn(web).startsWith('rude') ? 'error' : 'answered';
  }

  /** Runs HAProxy's own check of every listed server. */
  check(): void {
    if (this.kind !== 'haproxy') return;
    this.#checked.clear();
    for (const web of this.listed) {
      const isReady = !releaseOn(web).startsWith('unready') && !this.standbys.has(web);
      this.#checked.set(web, isReady && this.request(web) === 'answered' ? 'up' : 'down');
    }
  }

  /** Gives a new agent process the renderer of this balancer. */
  attach(agent: Agent): void {
    const renderer = {
      ...this.#balancer.rendererOf(agent),
      filter: FILTER,
      isRenderer: true,
      pools: async () => this.#pools(agent),
    };
    agent.features.runner.balancers = () => [renderer];
    Object.assign(agent.features.services, { probeServer: this.#probeOf(agent) });
  }

  #probeOf(agent: Agent): ProbeServer {
    return async ({ ip }, request) => {
      const web = this.#webs.find(({ base }) => base.machine.address.ip === ip);
      const response = web ? this.request(web) : 'answered';
      const outcome = response === 'error' && request === undefined ? 'answered' : response;
      this.probes += 1;
      await sleep(agent.features.host.clock, outcome === 'silent' ? CONNECT_TIMEOUT_MS : 2);
      return { outcome, text: outcome };
    };
  }

  /** The shipped parser reads a file such as the recipes write. */
  #pools({ features: { host } }: Agent): Pool[] {
    const spec = { name: this.kind, target: '', block: undefined, vars: VARS, policy: { filter: FILTER } };
    return poolsIn({
      spec,
      text: this.#file(),
      candidates: new Candidates(spec, host.nodeName, { members: host.cluster.members() }),
      readStates: async () => new Map(this.listed.map((web) => [endpointOf(web), this.#stateOf(web)])),
    });
  }

  #stateOf(web: WebHost): HaproxyState {
    return this.disabled.has(web) ? 'off' : (this.#checked.get(web) ?? 'unchecked');
  }

  #file(): string {
    const lineOf = (web: WebHost): string => {
      if (this.kind === 'nginx' && this.disabled.has(web)) return `${endpointOf(web)} down`;
      return `${endpointOf(web)}${this.backups.has(web) ? ' backup' : ''}`;
    };
    const lines = [...this.listed.map(lineOf), ...this.staticLines];
    if (this.kind === 'nginx')
      return `upstream app {\n${lines.map((line) => `server ${line};\n`).join('')}}\n`;
    const servers = lines.map((line, at) => `server s${at} ${line} check\n`).join('');
    return `global\nstats socket /run/haproxy.sock\nbackend app\nmode http\noption httpchk GET /ready\n${servers}`;
  }
}
