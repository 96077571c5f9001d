import { type ChildProcess, execFileSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { namespace } from './network.ts';

/** Hosts on one Ethernet switch, each in its own network namespace with the interface `eth0`. */
export interface Lan {
  address(host: string, family?: 4 | 6): string;
  /** The command prefix that runs a program on a host. */
  enter(host: string): readonly string[];
  /** Runs a shell script on a host and returns its output. Throws if the script fails. */
  shell(host: string, script: string): string;
  /** Connects a host to the switch or isolates it. The host's link stays up. */
  connect(host: string, isConnected: boolean): void;
  /** The PIDs of the programs that were started on a host, including their descendants. */
  processes(host: string): readonly number[];
  /** Kills all programs on the hosts and removes the network. */
  close(): void;
}

const SWITCH = 'switch';

/** Creates the network. The hosts get addresses in 10.78.0.0/24 and fd78::/64. */
export async function lan(hosts: readonly string[]): Promise<Lan> {
  const holders = new Map<string, ChildProcess>();
  for (const name of [SWITCH, ...hosts]) holders.set(name, await namespace());
  const pidOf = (host: string): number => holders.get(host)?.pid ?? Number.NaN;
  const enter = (host: string): readonly string[] => ['nsenter', `--net=/proc/${pidOf(host)}/ns/net`, '--'];
  const shell = (host: string, script: string): string => {
    const [program = '', ...words] = [...enter(host), 'sh', '-ec', script];
    return execFileSync(program, words, { encoding: 'utf8', stdio: 'pipe' });
  };
  const address = (host: string, family: 4 | 6 = 4): string =>
    `${family === 4 ? '10.78.0.' : 'fd78::'}${hosts.indexOf(host) + 1}`;
  const processes = (host: string): readonly number[] => {
    const own = namespaceOf(pidOf(host));
    const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
    return pids.filter((pid) => own !== undefined && pid !== pidOf(host) && namespaceOf(pid) === own);
  };
  shell(SWITCH, 'ip link add lan type bridge mcast_snooping 0; ip link set lan up');
  for (const host of hosts) {
    const port = `to-${host}`;
    shell(
      SWITCH,
      `ip link add ${port} type veth peer name eth0 netns ${pidOf(host)}; ip link set ${port} master lan up`,
    );
    shell(
      host,
      `ip link set eth0 up; ip address add ${address(host)}/24 dev eth0; ip address add ${address(host, 6)}/64 dev eth0 nodad`,
    );
  }
  return {
    address,
    enter,
    shell,
    processes,
    connect(host, isConnected) {
      shell(SWITCH, `ip link set to-${host} ${isConnected ? 'master lan' : 'nomaster'}`);
    },
    close() {
      signalAll(hosts.flatMap(processes), 'SIGKILL');
      for (const holder of holders.values()) holder.kill('SIGKILL');
    },
  };
}

/** Sends a signal to each process that still exists. */
export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already exited.
    }
  }
}

function namespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return undefined;
  }
}
