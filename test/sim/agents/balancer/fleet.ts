import type { Millis } from '../../../../src/base/machine.ts';
import { Host } from '../host.ts';
import { attempt } from '../ledger.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import type { Action } from '../workload.ts';
import { SERVICE } from './policy.ts';

const MAX_SERVERS = 6;
/** The servers' addresses begin at 10.0.1.1. */
const FIRST_NUMBER = 257;
const CHECK = 'shop-check';
const FOR_GOOD = Number.POSITIVE_INFINITY;

/** How a list shows a server. */
export const lineOf = ({ name, machine }: Host): string => `${name} ${machine.address.ip}`;

/** The web servers, which operators add, stop, kill and replace. A new server may get a used name or address, or both. */
export class Fleet {
  /** The servers that have not been permanently removed. */
  readonly servers = new Set<Host>();
  /** The servers that no command has touched. Only the network can make such a server disappear. */
  readonly untouched = new Set<Host>();
  readonly commands: Readonly<Record<string, Action>> = {
    'add a server': () => this.add(),
    'remove a server': (host) => this.#withServer((server) => this.#remove(server, host)),
    'replace a server': (host, forMs) =>
      this.#withServer((server) => {
        this.#remove(server, host);
        this.#addWithin(forMs);
      }),
    'kill and replace all servers': (_host, forMs) => {
      for (const server of [...this.servers].filter(isReady)) {
        this.#retire(server);
        server.losePower(FOR_GOOD);
        this.#addWithin(3 * forMs);
      }
    },
    'interrupt a server': (_host, forMs) => this.#withServer((server) => this.#interrupt(server, 3 * forMs)),
  };
  readonly #stage: Stage;
  readonly #failsUntil = new Map<Host, Millis>();
  readonly #numbers = new Map<Host, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
    stage.scripts.set(CHECK, ({ agent }) => ({
      tookMs: 1,
      code: stage.world.now < (this.#failsUntil.get(agent.host) ?? 0) ? 2 : 0,
    }));
  }

  add(): void {
    if (this.servers.size >= MAX_SERVERS) return;
    const { size } = this.#numbers;
    const number = this.#reuse('address', (host) => this.#numbers.get(host)) ?? FIRST_NUMBER + size;
    const name = this.#reuse('name', (host) => host.name) ?? `web${size + 1}`;
    this.#start(number, name);
  }

  /** Stops a server, which returns within `ms` at its address under a new name. */
  rename(ms: Millis): void {
    const stage = this.#stage;
    this.#withServer((server) => {
      const number = this.#numbers.get(server) as number;
      this.#retire(server);
      this.#doAny(server, {
        'is killed': () => server.losePower(FOR_GOOD),
        stops: () => server.stop(FOR_GOOD),
      });
      stage.endAfter(upTo(stage.random, [ms]), () => {
        server.losePower(FOR_GOOD);
        if ([...stage.addedHosts].every((host) => this.#numbers.get(host) !== number))
          this.#start(number, `web${this.#numbers.size + 1}`);
      });
    });
  }

  #start(number: number, name: string): void {
    const { random, addedHosts } = this.#stage;
    const server = new Host(this.#stage, number, { name, seed: random.below(2 ** 31), workloads: [] });
    Object.assign(server.config, {
      tags: { role: 'web' },
      services: { [SERVICE]: { port: 80 } },
      checks: { [CHECK]: { command: [CHECK], interval: '5s', failures: 1, passes: 1 } },
    });
    this.#numbers.set(server, number);
    for (const hosts of [addedHosts, this.servers, this.untouched]) hosts.add(server);
    server.note?.(`NEW SERVER at ${server.machine.address.ip}`);
    server.start();
  }

  #addWithin(ms: Millis): void {
    this.#stage.endAfter(upTo(this.#stage.random, [ms]), () => this.add());
  }

  /** Sometimes returns a name or an address that only former servers have had. */
  #reuse<T>(what: string, of: (host: Host) => T): T | undefined {
    const { random, addedHosts } = this.#stage;
    const taken = new Set([...addedHosts].map(of));
    const free = [...this.#numbers.keys()].map(of).filter((value) => !taken.has(value));
    if (free.length === 0 || random.below(3) > 0) return undefined;
    this.#stage.count(`server with a reused ${what}`);
    return pick(random, free);
  }

  #withServer(action: (server: Host) => void): void {
    const ready = [...this.servers].filter(isReady);
    if (ready.length > 0) action(pick(this.#stage.random, ready));
  }

  #retire(server: Host): void {
    this.servers.delete(server);
    this.untouched.delete(server);
  }

  #remove(server: Host, operator: Host): void {
    this.#retire(server);
    this.#doAny(server, {
      'is killed': () => server.losePower(FOR_GOOD),
      stops: () => server.stop(FOR_GOOD),
      leaves: () => server.leave(),
      'drains and stops': () => attempt(drain(server, 0), () => server.stop(FOR_GOOD)),
      'is forced to leave': () => {
        server.losePower(FOR_GOOD);
        forceLeave(operator, server.name, this.#stage.random.below(2) === 0);
      },
    });
  }

  #interrupt(server: Host, forMs: Millis): void {
    const setRole = (role: string) => (): void => {
      server.config['tags'] = { role };
      server.reload();
    };
    this.untouched.delete(server);
    this.#stage.endAfter(forMs, () => undefined);
    this.#doAny(server, {
      reboots: () => server.losePower(forMs),
      'stops its agent for a while': () => server.stop(forMs),
      'enters maintenance': () => attempt(drain(server, forMs)),
      'fails its check': () => this.#failsUntil.set(server, this.#stage.world.now + forMs),
      'gets a wrong role': () => {
        setRole('wbe')();
        this.#stage.endAfter(forMs, setRole('web'));
      },
    });
  }

  #doAny(server: Host, actions: Readonly<Record<string, () => void>>): void {
    const [name, action] = pick(this.#stage.random, Object.entries(actions));
    server.note?.(name.toUpperCase());
    this.#stage.count(`server that ${name}`);
    action();
  }
}

const isReady = ({ isAwake, agent }: Host): boolean => isAwake && agent?.isExiting === false;

const drain = (server: Host, forMs: Millis) =>
  server.call('maint-set', { on: true, reason: 'work', by: 'operator', forMs });

export function forceLeave({ agent, note }: Host, name: string, prune: boolean): void {
  agent?.backend?.forceLeave(name, prune).catch((error: unknown) => note?.(`force-leave: ${error}`));
}
