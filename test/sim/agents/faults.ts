import type { Address, Millis } from '../../../src/base/machine.ts';
import {
  blockInbound,
  blockOutbound,
  type Cut,
  separate,
} from '../../../src/sim/world/network/conditions.ts';
import type { Host } from './host.ts';
import { pick, type Stage, upTo } from './stage.ts';
import type { Action } from './workload.ts';

/** Votes and the records of runs must never be restored from a backup. */
const NEVER_RESTORED = /^(?:votes\.json$|job-runs\/|coordinated-runs\/)/;
const HOUR_MS = 3_600_000;

let partitions = 0;

export function cutFor(stage: Stage, forMs: Millis, cut: Cut): void {
  partitions += 1;
  const name = String(partitions);
  stage.world.partition(cut, name);
  stage.endAfter(forMs, () => stage.world.heal(name));
}

/** Returns the host, alone or together with random other hosts. */
export function sideOf(host: Host): Host[] {
  const { allHosts, random, note } = host.stage;
  const share = pick(random, [0, 0, 0.3, 0.5]);
  const side = allHosts.filter((other) => other === host || random.float() < share);
  note?.(`one side has ${side.map(({ name }) => name)}`);
  return side;
}

export const addressesOf = (hosts: readonly Host[]): Address[] => hosts.map(({ machine }) => machine.address);

/** Changes a property of the host's disk for a while, unless another fault is changing that property. */
function diskFault<K extends 'syncMs' | 'isFull' | 'isReadOnly'>(
  key: K,
  healthy: Host['machine']['disk'][K],
) {
  return ({ machine: { disk }, stage }: Host, forMs: Millis, value: typeof healthy): void => {
    if (disk[key] !== healthy) return;
    disk[key] = value;
    stage.endAfter(forMs, () => {
      disk[key] = healthy;
    });
  };
}

export const FAULTS = {
  partition: (host, forMs) => cutFor(host.stage, forMs, separate(addressesOf(sideOf(host)))),
  'one-way partition': (host, forMs) =>
    cutFor(
      host.stage,
      forMs,
      pick(host.stage.random, [blockInbound, blockOutbound])(addressesOf(sideOf(host))),
    ),
  'broken links': ({ stage }, forMs) => {
    const ips = addressesOf(stage.allHosts).map(({ ip }) => ip);
    const links = ips.flatMap((from) => ips.flatMap((to) => (from === to ? [] : [`${from} ${to}`])));
    const broken = new Set(links.filter(() => stage.random.below(3) === 0));
    cutFor(stage, forMs, (from, to) => broken.has(`${from.ip} ${to.ip}`));
  },
  'delayed links': ({ stage, machine: { address } }, forMs) => {
    const { world, allHosts, random } = stage;
    for (const other of addressesOf(allHosts)) {
      if (random.below(2) === 0) world.clog(address, other, random.float() * forMs);
      if (random.below(3) === 0) world.clog(other, address, random.float() * forMs);
    }
    stage.endAfter(forMs, () => undefined);
  },
  'reset connections': ({ stage, machine, agent }) => {
    if (agent?.isExiting === false) stage.world.resetStreams(machine.address);
  },

  crash: (host, forMs) => host.crash(host.stage.random.float() * forMs),
  'power loss': (host, forMs) => host.losePower(forMs),
  'graceful stop': (host, forMs) => host.stop(forMs),
  'reeve restart': (host, forMs) => host.restart(upTo(host.stage.random, [0, Math.min(forMs, 4_000)])),
  reload: (host) => host.reload(),
  stall: (host, forMs) => host.stall(forMs),
  suspend: (host, forMs) => host.stall(forMs, { isSuspend: true }),

  'slow disk': (host, forMs) =>
    diskFault('syncMs', 1)(host, forMs, pick(host.stage.random, [100, 750, 3_000])),
  'full disk': (host, forMs) => diskFault('isFull', false)(host, forMs, true),
  'read-only disk': (host, forMs) => diskFault('isReadOnly', false)(host, forMs, true),
  'lost state directory': (host, forMs) => {
    host.losePower(forMs);
    host.machine.disk.replace(new Map());
  },
  'restored backup': (host, forMs) => {
    const { disk } = host.machine;
    host.losePower(forMs);
    const restored = [...host.backup].filter(([name]) => !NEVER_RESTORED.test(name));
    disk.replace(new Map([...restored, ...[...disk.files].filter(([name]) => NEVER_RESTORED.test(name))]));
  },
  'wall clock step': ({ machine, stage }, forMs) => {
    const stepMs =
      pick(stage.random, [1, -1]) * pick(stage.random, [500, 30_000, HOUR_MS, 365 * 24 * HOUR_MS]);
    stage.note?.(`the step is ${stepMs} ms`);
    machine.wallErrorMs += stepMs;
    stage.endAfter(forMs, () => {
      machine.wallErrorMs -= stepMs;
    });
  },
} satisfies Record<string, Action>;

export type FaultName = keyof typeof FAULTS;
