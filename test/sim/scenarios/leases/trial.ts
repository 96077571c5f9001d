import type { Millis } from '../../../../src/base/machine.ts';
import { type Random, seededRandom, shuffle } from '../../../../src/base/random.ts';
import { IDEAL_CONDITIONS } from '../../../../src/sim/world/network/conditions.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { BareNode, type Directory } from './bare-node.ts';
import { FAULTS, type FaultName, pick, type Stage } from './faults.ts';
import { Host } from './host.ts';
import { Monitor, type Violation } from './monitor.ts';
import { ProposerCandidate } from './proposer-candidate.ts';

const FAULT_PERIOD_MS: Millis = 20_000;
const FAULT_LENGTHS_MS = [50, 400, 1_500, 3_000, 6_000, 12_000];
const MAX_CLOCK_DRIFT = 0.01;
/** After the last fault, a voter may abstain for 10 s. */
const MAX_RECOVERY_MS: Millis = 60_000;

export interface Trial {
  readonly violation: Violation | undefined;
  /** How often a host began to act with a new epoch. */
  readonly tenures: number;
  /** The number of events after which the invariants were checked. */
  readonly steps: number;
  readonly faults: readonly FaultName[];
}

/**
 * Runs proposers and voters alone under the random faults of one seed, lets them recover, and checks the invariants
 * after every event.
 */
export function tryProposers(seed: number, trace?: (line: string) => void): Trial {
  const random = seededRandom(seed, 'leases');
  const stage = buildStage(seed, random);
  const { world, hosts } = stage;
  const note = trace && ((text: string): void => trace(`${world.now.toFixed(1).padStart(9)}  ${text}`));
  note?.(JSON.stringify(stage.terms));
  const monitor = new Monitor(hosts, note);
  for (const host of hosts) {
    host.note = note && ((text) => note(`${host.name}: ${text}`));
    host.start();
  }
  const runUntil = (isDone: () => boolean, limitMs: Millis): boolean =>
    world.runUntil(() => !monitor.check() || isDone(), limitMs) !== undefined;
  const runFor = (ms: Millis): void => {
    const until = world.now + ms;
    world.after(ms, () => undefined);
    runUntil(() => world.now >= until, ms + 1);
  };
  if (!runUntil(() => monitor.holder !== undefined, MAX_RECOVERY_MS))
    monitor.fail('recovery', 'no member acquires the lease');
  degradeNetwork(stage);
  note?.(JSON.stringify(world.conditions));

  // Each seed uses only some kinds of fault, so that the same kinds often coincide.
  const kinds = Object.keys(FAULTS) as FaultName[];
  shuffle(kinds, random);
  kinds.length = Math.min(kinds.length, 2 + random.below(5));
  const faults: FaultName[] = [];
  const lastFaultAt = world.now + FAULT_PERIOD_MS;
  let healedAt = lastFaultAt;
  while (world.now < lastFaultAt && monitor.violation === undefined) {
    const host = (random.below(2) === 0 ? monitor.holder : undefined) ?? pick(random, hosts);
    const kind = pick(random, kinds);
    const forMs = pick(random, FAULT_LENGTHS_MS);
    if (host.isAwake) {
      note?.(`fault: ${kind} of ${host.name}, ${forMs} ms`);
      FAULTS[kind](stage, host, forMs);
      faults.push(kind);
      healedAt = Math.max(healedAt, world.now + forMs);
    }
    runFor(random.float() * pick(random, [20, 500, 2_000, 4_000]));
  }
  Object.assign(world.conditions, IDEAL_CONDITIONS);
  runFor(Math.max(0, healedAt - world.now));
  note?.('all faults have ended');

  const isStable = (): boolean =>
    monitor.holder !== undefined &&
    world.now - Math.max(healedAt, monitor.changedAt) > 1.5 * stage.terms.leaseMs;
  if (!runUntil(isStable, MAX_RECOVERY_MS))
    monitor.fail('recovery', 'no member keeps the lease after the last fault');
  return { violation: monitor.violation, tenures: monitor.tenures, steps: monitor.steps, faults };
}

function buildStage(seed: number, random: Random): Stage {
  const names = Array.from({ length: pick(random, [3, 3, 4, 4, 5]) }, (_, i) => `n${i + 1}`);
  const voters = names.slice(-pick(random, [1, 2, 3, 3, 3, 3, 4, 5]));
  const terms = { voters, leaseMs: pick(random, [1_000, 2_000, 2_000, 2_000, 3_000, 10_000]) };
  const candidates = pick(random, [2, 2, 3]);
  const world = new World(seed);
  const directory: Directory = { nodes: [], topics: [] };
  const hosts = names.map(
    (name) => new Host(world, new BareNode(world, directory, name), seededRandom(seed, name), terms),
  );
  for (const host of hosts.slice(0, candidates)) host.candidate = new ProposerCandidate(host);
  const hasWrongWallClocks = random.below(2) === 0;
  for (const host of hosts) {
    host.setClockRate(1 + MAX_CLOCK_DRIFT * pick(random, [-1, 1, 2 * random.float() - 1]));
    if (hasWrongWallClocks) host.wallErrorMs = random.below(100) * 3_600_000;
  }
  return { world, random, hosts, hasWrongWallClocks, terms, nextChangeAt: 0 };
}

function degradeNetwork({ world, random }: Stage): void {
  Object.assign(world.conditions, {
    latencyMs: pick(random, [0.1, 1, 1, 30]),
    jitterMs: pick(random, [0, 2, 50]),
    tailMs: pick(random, [0, 0, 20, 300]),
    loss: pick(random, [0, 0, 0.05, 0.3]),
    duplicate: pick(random, [0, 0.05, 0.3]),
  });
}
