import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { sleep } from '../fleet.ts';
import { CLIENT, OWNER, type Site, STANDBY, type VirtualIp } from './site.ts';

/** The scenarios of the failover benchmark. Each starts with both virtual IPs on `OWNER`. */

export interface SoakOptions {
  readonly seconds: number;
  readonly lossPercent: number;
  readonly isBusy: boolean;
}

export interface Row {
  readonly title: string;
  /** Causes the fault, and returns when it is over. */
  run(site: Site, soak: SoakOptions): Promise<void>;
  /** Reads the result for one virtual IP, counted from the time `from`. */
  measure(address: VirtualIp, from: number): number;
  /** Undoes the fault. */
  restore?(site: Site): unknown;
  /** True if the scenario also affects keepalived. */
  readonly isCompared: boolean;
  /** The largest acceptable result, given keepalived's. Undefined if there is no target. */
  readonly target?: (keepalived: number) => number;
}

const MAX_HANDOVER_MS = 300;
const PARTITION_MS = 8_000;
/** Longer than the extended lease, so that an outage at the end of that lease is measured too. */
const AFTER_RESTART_MS = 11_000;

const outage = ({ pinger }: VirtualIp, from: number): number => pinger.outageMs(from);
const overlap = ({ monitor }: VirtualIp, from: number): number => monitor.overlapMs(from);

function handover(title: string, ...command: readonly [string, ...string[]]): Row {
  return {
    title,
    async run(site) {
      await site.command(OWNER, ...command);
      await site.served(STANDBY, [site.reeve]);
    },
    measure: outage,
    isCompared: false,
    target: () => MAX_HANDOVER_MS,
  };
}

function restart(title: string, prepare: (site: Site, host: string) => void): Row {
  return {
    title,
    async run(site) {
      for (const host of site.agents) {
        prepare(site, host);
        await site.command(host, 'restart');
      }
      await sleep(AFTER_RESTART_MS);
      await site.served(OWNER);
    },
    measure: outage,
    isCompared: false,
    target: () => 0,
  };
}

/** The nftables rules that drop a share of a host's incoming packets at random. */
export function lossRules(percent: number): string {
  return `table inet loss { chain input { type filter hook input priority 0; iifname eth0 numgen random mod 100 < ${percent} drop; }; }`;
}

/** Drops packets between the agents at random, and optionally keeps every core busy. */
async function soak({ net, agents }: Site, { seconds, lossPercent, isBusy }: SoakOptions): Promise<void> {
  for (const host of agents) net.shell(host, `echo '${lossRules(lossPercent)}' | nft -f -`);
  // The loops run on a host of the network, so that they end with it even if the benchmark is interrupted.
  const [program = '', ...words] = [...net.enter(CLIENT), 'sh', '-c', 'while :; do :; done'];
  const loops = Array.from({ length: isBusy ? availableParallelism() : 0 }, () =>
    spawn(program, words, { stdio: 'ignore', detached: true }),
  );
  await sleep(seconds * 1_000);
  for (const loop of loops) loop.kill('SIGKILL');
  for (const host of agents) net.shell(host, 'nft delete table inet loss');
}

export const ROWS: Readonly<Record<string, Row>> = {
  power: {
    title: 'Outage after the owner loses power (ms)',
    async run(site) {
      site.powerOff(OWNER);
      await site.served(STANDBY);
    },
    measure: outage,
    restore: (site) => site.boot(OWNER),
    isCompared: true,
    target: (keepalived) => 0.75 * keepalived,
  },
  move: handover('Outage on `duty move` (ms)', 'duty', 'move', 'vip', STANDBY),
  maint: {
    ...handover('Outage on `maint on` (ms)', 'maint', 'on'),
    restore: (site) => site.command(OWNER, 'maint', 'off'),
  },
  stop: {
    title: 'Outage on a graceful stop (ms)',
    async run(site) {
      await site.stop(OWNER);
      await site.served(STANDBY);
    },
    measure: outage,
    restore: (site) => site.boot(OWNER),
    isCompared: true,
    target: () => MAX_HANDOVER_MS,
  },
  restart: restart('Outage on `reeve restart` of each agent (ms)', () => {}),
  upgrade: restart('Outage when the files are replaced before each restart (ms)', (site, host) =>
    site.install(host),
  ),
  partition: {
    title: 'Two owners during a partition of 8 s (ms)',
    async run(site) {
      site.net.connect(OWNER, false);
      await Promise.all([site.served(STANDBY), sleep(PARTITION_MS)]);
      site.net.connect(OWNER, true);
      await sleep(3_000);
    },
    measure: overlap,
    isCompared: true,
    target: () => 0,
  },
  kill: {
    title: "Address on two hosts after the owner's agent is killed (ms)",
    async run(site) {
      await site.killAgent(OWNER);
      await site.served(STANDBY, [site.reeve]);
      await sleep(3_000);
    },
    measure: overlap,
    restore: (site) => site.startAgent(OWNER),
    isCompared: false,
  },
  soak: {
    title: 'Unwanted handovers and expired addresses under packet loss',
    run: soak,
    measure: ({ monitor }, from) => monitor.disruptions(from),
    isCompared: true,
    target: () => 0,
  },
};
