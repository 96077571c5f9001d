import type { Address, Millis } from '../../../src/base/machine.ts';
import { EPHEMERAL_TAG } from '../../../src/events/ephemeral.ts';
import { Serf } from '../../../src/serf/serf.ts';
import { Snapshot, stamped } from '../../../src/serf/snapshot/snapshot.ts';
import { World } from '../../../src/sim/world/world.ts';
import { PROFILES, type ProfileName } from '../../../src/swim/config.ts';
import { recording, serfConfig } from './serf-node.ts';

export interface Churn {
  readonly permanent: number;
  readonly ephemeral: number;
  readonly replacements: number;
  readonly everyMs: Millis;
  readonly profile?: ProfileName;
}

const LEAVE_MS: Millis = 10_000;
const SETTLE_MS: Millis = 360_000;

/**
 * Replaces ephemeral hosts one by one, every second one without a leave. Yields the state of the first permanent member
 * after each replacement, and once more when the cluster has settled.
 */
export function* churn({ permanent, ephemeral, replacements, everyMs, profile = 'lan' }: Churn) {
  const world = new World(1);
  const snapshot = new Snapshot(false);
  const addressOf = (at: number): Address => ({ ip: `10.0.${(at + 1) >> 8}.${(at + 1) & 255}`, port: 7946 });
  let savedPeers = 0;
  let started = 0;
  const start = () => {
    const at = started++;
    const address = addressOf(at);
    const save = (peers: readonly unknown[]): void => {
      if (at === 0) savedPeers = peers.length;
    };
    const config = serfConfig(`n${at}`, address, {
      tags: at < permanent ? {} : { [EPHEMERAL_TAG]: '1' },
      swim: PROFILES[profile],
      recordSnapshot: at === 0,
      peerStore: { initial: [], awaited: [], willReturn: true, met() {}, save },
    });
    const record = (line: string): void => void snapshot.apply(stamped(line, world.now / 1_000));
    const serf = world.add(
      address,
      (network, random) =>
        new Serf({ config, random, effects: { ...recording(network).effects, publish() {}, record } }),
    );
    if (at > 0)
      world.command(address, (now) =>
        serf.join(now, 1, [{ address: addressOf(0), label: 'n0' }], { ignoreOld: true }),
      );
    return { serf, address };
  };
  const fixed = Array.from({ length: permanent }, start);
  const fleet = Array.from({ length: ephemeral }, start);
  const { serf } = fixed[0]!;
  let pings = 0;
  const sample = (periodMs: Millis) => {
    const before = pings;
    pings = serf.counters.get('seek:pings') ?? 0;
    const lists = [...fixed, ...fleet].map((node) => node.serf.members());
    return {
      members: Math.max(...lists.map(({ length }) => length)),
      absent: lists.flat().filter(({ status }) => status !== 'alive').length,
      savedPeers,
      snapshotMembers: snapshot.aliveCount + snapshot.failed.length,
      pingsPerSecond: (1_000 * (pings - before)) / periodMs,
    };
  };
  world.run(everyMs);
  for (let round = 0; round < replacements; round += 1) {
    const oldest = fleet.shift()!;
    if (round % 2 === 0) world.command(oldest.address, (now) => oldest.serf.leave(now, 2));
    world.run(LEAVE_MS);
    world.kill(oldest.address);
    fleet.push(start());
    world.run(everyMs - LEAVE_MS);
    yield sample(everyMs);
  }
  world.run(SETTLE_MS);
  yield sample(SETTLE_MS);
}
