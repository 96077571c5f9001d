import { expect } from 'vitest';
import type { ServiceInstance } from '../../../../src/api/services.ts';
import { byName } from '../../../../src/base/text.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { type Outcome, run } from '../../../unit/cli/fake-context.ts';
import { runToEnd } from '../../platform/run.ts';
import { addressesOf } from '../faults.ts';
import { INSTANCES_PATH } from '../handlers.ts';
import type { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { pass, passUntil, startAgents } from '../trial.ts';
import { Servers } from './servers.ts';

const MAX_DETECTION_MS = 180_000;
/** Longer than the default `wait.max`, so that renderers and state handlers have acted. */
const SETTLE_MS = 12_000;
const ALL_ALIVE = 'alive alive alive alive alive';

/** Each list is both a renderer and a state handler. */
const LISTS = {
  web: { members: { provides: 'web' } },
  mail: { members: { provides: 'mail' } },
  db: { members: { provides: 'db' } },
  all: { members: { provides: '*' } },
  hold_when_isolated: { members: { provides: 'web' }, guards: { hold_when_isolated: true } },
  require_quorum: { members: { provides: 'web' }, guards: { require_quorum: '50%' } },
};

const hostsOf = (instances: string[]): string => instances.map((one) => one.split('/')[0]).join(' ');

interface HealthEntry {
  readonly Node: { readonly Node: string };
  readonly Checks: readonly { readonly Status: string }[];
}

/**
 * Five hosts, whose consumers are read on `n1`. All provide `web`. `n5` also has the only instance of `mail`, and the
 * primary of `db`, whose standby on `n2` fails its check. The setting `color` is `old`.
 */
export class Cluster {
  readonly stage = new Stage(1, { hosts: 5 });
  readonly self = this.stage.host('n1');
  readonly servers = new Servers(this.self);
  /** The instances in the latest input of each state handler. */
  readonly #handled = new Map<string, string[]>();

  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    cluster.#configure();
    await startAgents(cluster.stage, [() => cluster.servers]);
    await cluster.setColor('n1', 'old');
    await cluster.settle(ALL_ALIVE);
    return cluster;
  }

  /** Starts only `n1`, which has join addresses but no saved peers. */
  static async firstHost(): Promise<Cluster> {
    const cluster = new Cluster();
    cluster.#configure();
    cluster.stage.workloads.push(cluster.servers);
    cluster.self.start();
    await cluster.settle('alive');
    return cluster;
  }

  #configure(): void {
    const { stage, self } = this;
    stage.scripts.set('is-primary', ({ agent }) => ({ tookMs: 1, code: agent.host.name === 'n5' ? 0 : 2 }));
    stage.scripts.set('list', ({ args, input }) => {
      const instances: ServiceInstance[] = JSON.parse(Buffer.from(input).toString()).instances;
      this.#handled.set(args[0], instances.map(({ node, name }) => `${node}/${name}`).sort());
      return { tookMs: 1 };
    });
    for (const { name, config } of stage.hosts) {
      const hasDb = name === 'n2' || name === 'n5';
      if (hasDb) config['checks'] = { primary: { command: ['is-primary'] } };
      config['services'] = {
        web: { port: 80 },
        ...(hasDb && { db: { port: 5432, checks: ['primary'], fallback: false } }),
        ...(name === 'n5' && { mail: { port: 25 } }),
      };
    }
    const lists = Object.entries(LISTS);
    self.keepsSnapshot = true;
    self.config['handlers'] = Object.fromEntries(
      lists.map(([name, list]) => [`${name}-handler`, { ...list, kind: 'state', command: ['list', name] }]),
    );
    self.config['renderers'] = Object.fromEntries(
      lists.map(([name, list]) => [name, { ...list, template: INSTANCES_PATH, target: `/etc/${name}` }]),
    );
  }

  /** The statuses in the member list of `n1`, in the order of the names. */
  statuses(): string {
    const members = this.self.agent?.running?.cluster.members().toSorted(byName) ?? [];
    return members.map(({ status }) => status).join(' ');
  }

  /** Waits for these `statuses`, and until the consumers have had time to react. */
  async settle(wanted: string): Promise<void> {
    await passUntil(this.stage, () => this.statuses() === wanted, MAX_DETECTION_MS);
    await pass(this.stage, SETTLE_MS);
    expect(this.stage.violation).toBeUndefined();
    expect(this.statuses()).toBe(wanted);
  }

  /** Ends every absence. */
  async recover(): Promise<void> {
    this.heal();
    for (const host of this.stage.hosts) host.start();
    await this.settle(ALL_ALIVE);
  }

  /** Separates these hosts from the others. */
  partition(...names: string[]): void {
    this.stage.world.partition(separate(addressesOf(names.map((name) => this.stage.host(name)))), 'cut');
  }

  heal(): void {
    this.stage.world.heal('cut');
  }

  /** Returns the hosts in the DNS answer for a service, or else the response code. */
  dns(service: string): string {
    return this.servers.resolve(`${service}.service.reeve`).replaceAll('10.0.0.', 'n').replaceAll(',', '');
  }

  /** Returns the health of each host's `web` in the Consul API, or else the HTTP status. */
  async consul(): Promise<Record<string, string> | number> {
    const entries = await this.servers.get<HealthEntry[]>('consul', '/v1/health/service/web');
    if (typeof entries === 'number') return entries;
    const statusOf = ({ Checks }: HealthEntry): string =>
      Checks.find(({ Status }) => Status !== 'passing')?.Status ?? 'passing';
    return Object.fromEntries(entries.map((entry) => [entry.Node.Node, statusOf(entry)]));
  }

  /** Returns the hosts of the targets of `/v1/sd`, or else the HTTP status. */
  async targets(search: string): Promise<string | number> {
    const groups = await this.servers.get<{ labels: Record<string, string> }[]>('http', `/v1/sd${search}`);
    if (typeof groups === 'number') return groups;
    const nodes = groups.map(({ labels }) => labels['__meta_reeve_node']);
    return nodes.sort().join(' ');
  }

  /** Returns the instances in a renderer's file, such as `n1/web`. The state handler must have received the same ones. */
  instances(list: keyof typeof LISTS): string[] {
    const rendered = this.#rendered(list);
    expect(this.#handled.get(list), `the state handler of '${list}'`).toEqual(rendered);
    return rendered;
  }

  #rendered(list: keyof typeof LISTS): string[] {
    return [...(this.self.files.get(`/etc/${list}`)?.match(/^n\d\/\w+/gm) ?? [])].sort();
  }

  /** Returns the hosts in a renderer's file, and those that its state handler has received. */
  listedByEach(list: keyof typeof LISTS): { renderer: string; handler: string } {
    return { renderer: hostsOf(this.#rendered(list)), handler: hostsOf(this.#handled.get(list) ?? []) };
  }

  /** Returns the hosts of `instances`. */
  listed(list: keyof typeof LISTS): string {
    return hostsOf(this.instances(list));
  }

  async setColor(name: string, value: string): Promise<void> {
    const request = { key: 'color', value, by: 'operator', timeoutMs: 0 };
    await runToEnd(this.stage.world, this.stage.host(name).call('setting-set', request));
  }

  /** Runs `reeve setting …` on `n1`. */
  async setting(...words: string[]): Promise<Outcome> {
    const { world } = this.stage;
    const call = (...request: Parameters<Host['call']>) => runToEnd(world, this.self.call(...request));
    return run(['setting', ...words], { client: { call: call as AgentClient['call'] } });
  }
}
