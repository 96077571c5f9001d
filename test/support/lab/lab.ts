import { spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { accessSync, constants, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NO_DEBIAN } from '../host/debian.ts';
import { Host } from './host.ts';
import { labImage } from './image.ts';
import { ENVIRONMENT, Shell } from './shell.ts';

/** Debian hosts with systemd as PID 1 and their own disks, on a private network with DHCP. */
export interface Lab<Name extends string> {
  /** The hosts have the addresses 10.0.0.1, 10.0.0.2 and so on, in the order of their names. */
  readonly hosts: Readonly<Record<Name, Host>>;
  /** Runs this machine's programs at 10.0.0.254. The gateway forwards nothing. */
  readonly gateway: Shell;
  /** Adds an A record to the DNS server that the hosts use. */
  addDnsRecord(name: string, address: string): void;
  /** Removes the lab. This also happens when the test's process exits or is killed. */
  close(): Promise<void>;
}

/** The timeout for a hook that starts a lab. The first start on a machine builds the image. */
export const MAX_LAB_START_MS = 400_000;

const PROGRAMS = { 'systemd-nspawn': 'systemd-container', dnsmasq: 'dnsmasq-base', ip: 'iproute2' };

/** Returns whether this machine can run a lab. If not, prints why `subject` is skipped. */
export function canRunLab(subject: string): boolean {
  const reason =
    NO_DEBIAN ?? missingProgram() ?? (ownCgroup() === undefined ? 'cgroup v2 is not writable' : undefined);
  if (reason !== undefined) console.warn(`Skipped: ${subject}, because ${reason}`);
  return reason === undefined;
}

/**
 * Boots one host per name. A name has at most 13 characters. With `hasPrivateNetwork`, the hosts reach each other only
 * through eth1, while eth0 has the default route and reaches only the gateway.
 */
export async function startLab<Name extends string>(
  names: readonly Name[],
  { image = labImage(), hasPrivateNetwork = false } = {},
): Promise<Lab<Name>> {
  const cgroup = join(ownCgroup() ?? '/sys/fs/cgroup', `reeve-lab-${randomUUID()}`);
  // In its own session, the script survives Ctrl-C and removes the control groups.
  const evaluator = spawn('bash', [join(import.meta.dirname, 'gateway.sh'), cgroup], {
    env: ENVIRONMENT,
    detached: true,
  });
  let errors = '';
  evaluator.stderr.on('data', (bytes) => {
    errors += bytes;
  });
  const closed = new Promise((resolve) => evaluator.once('close', resolve));
  const close = async (): Promise<void> => {
    evaluator.stdin.destroy();
    if ((await closed) !== 0) throw new Error(`The lab's gateway failed: ${errors}`);
  };
  try {
    await Promise.race([closed, new Promise((resolve) => evaluator.stdout.once('data', resolve))]);
    const enter = ['--mount', '--pid', '--net', `--target=${childOf(childOf(evaluator.pid))}`];
    const gateway = new Shell('gateway', () => enter);
    if (hasPrivateNetwork) gateway.succeed('ip link add private up type bridge; touch /run/lab/private');
    const addDnsRecord = (name: string, address: string): void => {
      gateway.succeed(`echo ${address} ${name} >>/run/lab/names; kill -HUP "$(cat /run/lab/dnsmasq.pid)"`);
    };
    const hosts = names.map((name, index) => new Host({ gateway, enter, cgroup, image }, name, index + 1));
    await Promise.all(hosts.map((host) => host.powerOn()));
    const byName = Object.fromEntries(hosts.map((host) => [host.name, host])) as Record<Name, Host>;
    return { hosts: byName, gateway, addDnsRecord, close };
  } catch (error) {
    await close();
    throw error;
  }
}

function missingProgram(): string | undefined {
  const missing = Object.entries(PROGRAMS).find(
    ([program]) => spawnSync('which', [program], { env: ENVIRONMENT }).status !== 0,
  );
  return missing && `the package ${missing[1]} is not installed`;
}

/** The folder of this process's control group, if it is writable. */
function ownCgroup(): string | undefined {
  const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];
  const own = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  if (mount === undefined || own === undefined) return undefined;
  try {
    accessSync(join(mount, own), constants.W_OK);
    return join(mount, own);
  } catch {
    return undefined;
  }
}

function childOf(pid: number | undefined): number {
  const child = Number(spawnSync('pgrep', ['--parent', String(pid)], { encoding: 'utf8' }).stdout);
  if (!(child > 0)) throw new Error("The lab's gateway is not running");
  return child;
}
