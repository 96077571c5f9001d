import { seededRandom } from '../../../src/base/random.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import type { World } from '../../../src/sim/world/world.ts';
import { Host, type HostOptions } from './host.ts';
import { type Cell, nameOf } from './matrix.ts';
import { Oracle } from './oracle.ts';

const POLL_MS = 1_000;
const FORM_MS = 10_000;
/** The change follows the start of the absence after this time, in which a stopping host exits. */
const CHANGE_MS = 3_000;
/** An operator removes or replaces a crashed member after this time. */
const OPERATOR_MS = 4_000;
/** By this time, a crashed member's name may move to another address. */
const RECLAIM_MS = 50_000;
const REAP_MS = 15_000;
/** An observer restarts this long before the host returns. */
const RESTART_MS = 12_000;
/** Covers a reconnect, a suspicion and several push/pulls. */
const SETTLE_MS = 100_000;
const address = { ip: '10.200.0.1', port: 7946 };
const tags = { role: 'new' };

const CHANGES: Record<Cell['change'], (member: Host, world: World, operator: Host) => void> = {
  leaves: (member) => member.leave(),
  stops: (member) => member.stop(),
  crashes: ({ node }) => node.crash(),
  'loses-power': ({ node }) => node.crash({ powerLoss: true }),
  'force-left': ({ node }, world, operator) => {
    node.crash();
    world.after(OPERATOR_MS, () => operator.node.forceLeave(node.name));
  },
  pruned: ({ node }, world, operator) => {
    node.crash();
    world.after(OPERATOR_MS, () => operator.node.forceLeave(node.name, true));
  },
  reaped: ({ node }) => node.crash(),
  'new-tags': ({ node }) => node.setTags(tags),
  'new-address': (member) => {
    member.stop();
    member.start({ address });
  },
  replaced: (member, world) => {
    member.destroy();
    world.after(OPERATOR_MS, () => member.start({ tags }));
  },
  'replaced-elsewhere': (member, world) => {
    member.destroy();
    world.after(RECLAIM_MS, () => member.start({ address, tags }));
  },
};

/** Runs one cell and returns the oracle's complaints. n1 is the operator's host, n2 changes, and the last hosts are away. */
export function tryCell(cell: Cell, seed: number, trace?: (line: string) => void): string[] {
  const random = seededRandom(seed, nameOf(cell));
  const cluster = new SimCluster({ seed: random.below(2 ** 30), log: trace !== undefined });
  const { world } = cluster;
  const complaints: string[] = [];
  const oracle = new Oracle(cluster, (text) => complaints.push(`${Math.round(world.now)} ms: ${text}`));
  cluster.watch(oracle);
  cluster.watch({
    logged: ({ name }, { text, message }) => trace?.(`${Math.round(world.now)} ${name} ${text ?? message}`),
  });
  const poll = (): void => {
    oracle.poll();
    oracle.checkReturns();
    world.after(POLL_MS, poll);
  };
  poll();
  const serf: HostOptions['serf'] = {
    reconnectTimeoutOverride: ({ name }, ms) => (cell.change === 'reaped' && name === 'n2' ? REAP_MS : ms),
  };
  const hasAutomaticAddress = random.float() < 0.5;
  const surelySerf = 1 + random.below(cell.size - 1);
  const hosts = Array.from({ length: cell.size }, (_, i) => {
    const isSerf = cell.isMixed && i > 0 && (i === surelySerf || random.float() < 0.5);
    trace?.(`n${i + 1} follows the rules of ${isSerf ? 'Serf' : 'reeve'}`);
    return new Host(cluster, `n${i + 1}`, { isSerf, hasAutomaticAddress, serf });
  });
  const [first, member] = hosts as [Host, Host];
  for (const { node } of hosts.slice(1)) node.join([first.node]);
  world.run(FORM_MS * (1 + random.float()));
  world.after(CHANGE_MS, () => CHANGES[cell.change](member, world, first));
  if (cell.observer !== 'stays') {
    world.after(cell.awayMs - RESTART_MS, () => {
      if (cell.observer === 'restarts') first.stop();
      else first.node.crash();
      first.start();
    });
  }
  runAbsence(cell, world, hosts);
  world.run(SETTLE_MS);
  const untrueEvents = complaints.length;
  oracle.finish(true);
  // Push/pull picks its peers at random, so a host that was away may need longer to meet an informed peer.
  if (complaints.splice(untrueEvents).length > 0) {
    world.run(2 * SETTLE_MS);
    oracle.finish(true);
  }
  return complaints;
}

function runAbsence({ absence, awayMs, size }: Cell, world: World, hosts: readonly Host[]): void {
  const away = hosts.slice(absence === 'minority' ? -Math.max(2, size / 4) : -1);
  const [host] = away as [Host];
  if (absence === 'crashed') host.node.crash();
  else if (absence === 'stopped') host.stop();
  else world.partition(separate(away.map(({ node }) => node.address)));
  if (absence === 'suspended') host.node.pause();
  world.run(awayMs);
  world.heal();
  if (absence === 'suspended') host.node.resume();
  if (absence === 'crashed' || absence === 'stopped') host.start();
}
