import type { Millis } from '../../../../src/base/machine.ts';
import { type Random, shuffle } from '../../../../src/base/random.ts';
import { MAX_LEASE_MS } from '../../../../src/features/duties/core/paxos-lease/messages.ts';
import {
  blockInbound,
  blockOutbound,
  type Cut,
  separate,
} from '../../../../src/sim/world/network/conditions.ts';
import type { World } from '../../../../src/sim/world/world.ts';
import type { Host, LeaseTerms } from './host.ts';

export interface Stage {
  readonly world: World;
  readonly random: Random;
  readonly hosts: readonly Host[];
  /**
   * If true, wall clocks are hours apart. Epochs then rely on the voters' memory alone, so no voter loses its state,
   * and the list of voters changes only once.
   */
  readonly hasWrongWallClocks: boolean;
  /** The terms that were rolled out last. */
  terms: LeaseTerms;
  /** When the terms may change again. */
  nextChangeAt: Millis;
}

/** Applies a fault to a host whose agent is awake. The fault ends automatically after `forMs`. */
type Fault = (stage: Stage, host: Host, forMs: Millis) => void;

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}

function cutFor({ world }: Stage, forMs: Millis, cut: Cut): void {
  const name = `${world.now}`;
  world.partition(cut, name);
  world.after(forMs, () => world.heal(name));
}

/** The address of the host, and of up to two other hosts. */
function sideOf({ hosts, random }: Stage, host: Host) {
  const others = hosts.filter((other) => other !== host);
  shuffle(others, random);
  return [host, ...others.slice(0, pick(random, [0, 0, 1, 2]))].map(({ node }) => node.address);
}

/** Reloads the hosts one by one with new terms. The next change waits as long as the manual requires. */
function rollOut(stage: Stage, terms: LeaseTerms, withinMs: Millis): void {
  const { world, hosts, random } = stage;
  stage.terms = terms;
  stage.nextChangeAt = Infinity;
  const pending = new Set(hosts);
  const reload = (host: Host): void => {
    if (host.node.isPaused) {
      world.after(100, () => reload(host));
      return;
    }
    host.terms = terms;
    if (host.isAwake) host.candidate?.reload();
    pending.delete(host);
    if (pending.size === 0 && !stage.hasWrongWallClocks) stage.nextChangeAt = world.now + MAX_LEASE_MS;
  };
  for (const host of hosts) world.after(random.float() * withinMs, () => reload(host));
}

export const FAULTS = {
  partition: (stage, host, forMs) => cutFor(stage, forMs, separate(sideOf(stage, host))),
  'one-way partition': (stage, host, forMs) =>
    cutFor(stage, forMs, pick(stage.random, [blockInbound, blockOutbound])(sideOf(stage, host))),
  'partial partition': (stage, _host, forMs) => {
    const ips = stage.hosts.map(({ node }) => node.address.ip);
    const links = ips.flatMap((from) => ips.flatMap((to) => (from === to ? [] : [`${from} ${to}`])));
    const broken = new Set(links.filter(() => stage.random.below(3) === 0));
    cutFor(stage, forMs, (from, to) => broken.has(`${from.ip} ${to.ip}`));
  },
  'delayed links': ({ world, hosts, random }, { node }, forMs) => {
    for (const other of hosts.map((host) => host.node.address)) {
      if (random.below(2) === 0) world.clog(node.address, other, random.float() * forMs);
      if (random.below(3) === 0) world.clog(other, node.address, random.float() * forMs);
    }
  },
  pause: (_stage, host, forMs) => host.pause(forMs),
  crash: ({ random }, host, forMs) => host.exit('crash', random.float() * forMs),
  'power loss': (_stage, host, forMs) => host.exit('power-loss', forMs),
  'crash without state': ({ random, hasWrongWallClocks }, host, forMs) =>
    host.exit('crash', random.float() * forMs, () => {
      host.candidate?.loseState();
      if (!hasWrongWallClocks) host.loseVotes();
    }),
  'reeve restart': ({ random }, host, forMs) => {
    const restart = (): void => host.exit('restart', random.float() * forMs);
    if (host.candidate === undefined) restart();
    else host.candidate.prepareRestart(restart);
  },
  'broken disk': ({ world }, host, forMs) => {
    host.isDiskBroken = true;
    world.after(forMs, () => {
      host.isDiskBroken = false;
    });
  },
  'slow disk': ({ world, random }, host, forMs) => {
    host.writeMs = pick(random, [100, 1_000, 6_000]);
    world.after(forMs, () => {
      host.writeMs = 1;
    });
  },
  move: (_stage, host) => host.candidate?.move(),
  'changed terms': (stage, { name }, forMs) => {
    const { world, random, terms } = stage;
    if (world.now < stage.nextChangeAt) return;
    const voters = terms.voters.includes(name)
      ? terms.voters.filter((voter) => voter !== name)
      : [...terms.voters, name].sort();
    const leaseMs = pick(random, [terms.leaseMs, terms.leaseMs, 1_000, 3_000, 10_000]);
    if (voters.length > 0) rollOut(stage, { voters, leaseMs }, forMs);
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;
