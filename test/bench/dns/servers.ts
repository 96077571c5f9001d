import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AGENT, launch } from '../../support/agents.ts';
import { ENV } from '../fleet.ts';

/** Starts the DNS servers that the benchmark compares. Every server answers for the same name on the same port. */

export const NAME = 'web.service.consul';
export const DNS_PORT = 8_600;
/** The benchmark answers the agents' HTTP checks on this port. The path of a request is the agent's address. */
export const CHECK_PORT = 9_000;

export interface Server {
  readonly ip: string;
  readonly pid: number;
  kill(): void;
}

export interface AgentPlace {
  readonly ip: string;
  /** The address of the first agent, which the other agents join. */
  readonly seed: string;
  readonly folder: string;
}

function start(ip: string, program: string, args: readonly string[]): Server {
  const child = launch([program, ...args], { stdio: ['ignore', 'ignore', 'inherit'], env: ENV });
  return { ip, pid: child.pid ?? 0, kill: () => void child.kill('SIGKILL') };
}

function configFlag({ ip, folder }: AgentPlace, config: object): string {
  const path = join(folder, `${ip}.json`);
  writeFileSync(path, JSON.stringify(config));
  return `-config-file=${path}`;
}

const httpCheck = (ip: string) => ({ http: `http://127.0.0.1:${CHECK_PORT}/${ip}`, interval: '1s' });

const commonConfig = ({ ip, seed }: AgentPlace) => ({
  node_name: `n${ip.replaceAll('.', '-')}`,
  log_level: 'err',
  ...(ip !== seed && { retry_join: [seed], retry_interval: '1s' }),
});

export function startReeveAgent(place: AgentPlace, more: object = {}): Server {
  const { ip } = place;
  const config = configFlag(place, {
    ...commonConfig(place),
    bind: ip,
    rpc_addr: `${ip}:7373`,
    dns_addr: `${ip}:${DNS_PORT}`,
    dns_domain: 'consul',
    checks: { up: { ...httpCheck(ip), failures: 1, passes: 1 } },
    services: { web: { port: 80, checks: ['up'] } },
    ...more,
  });
  return start(ip, process.execPath, [AGENT, 'run', config]);
}

/** The first agent is the only Consul server. That agent also answers the throughput test, which is Consul's best case. */
export function startConsulAgent(consul: string, place: AgentPlace): Server {
  const { ip, seed, folder } = place;
  const config = configFlag(place, {
    ...commonConfig(place),
    bind_addr: ip,
    client_addr: ip,
    data_dir: join(folder, ip),
    disable_update_check: true,
    disable_host_node_id: true,
    ...(ip === seed && { server: true, bootstrap: true }),
    services: [{ name: 'web', port: 80, check: httpCheck(ip) }],
  });
  return start(ip, consul, ['agent', config]);
}

export function startDnsmasq(dnsmasq: string, ip: string, addresses: readonly string[]): Server {
  return start(ip, dnsmasq, [
    ...['--keep-in-foreground', '--conf-file=/dev/null', '--pid-file', '--no-resolv', '--no-hosts'],
    ...['--bind-interfaces', `--listen-address=${ip}`, `--port=${DNS_PORT}`],
    ...addresses.map((address) => `--host-record=${NAME},${address}`),
  ]);
}
