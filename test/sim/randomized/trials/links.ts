import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { isSettled, publishedOf, type TrialParts } from './steady-state.ts';

/** Checks that broken links do not make healthy members fail, and do not flood handlers with events. */

const FLIP_MS = 20_000;
const FLIPS = 5;
/** Two failures are expected. Gossip that reports a death late can add one more. */
const MOST_FAILURES = 3;
/** In a smaller cluster, a node cannot detect that it is partitioned (memberlist.md 4.10). */
const MANY_NODES = 16;
const CUT_MS = 60_000;
const AFTERWARDS_MS = 20_000;

/**
 * A member whose link flaps every 20 seconds is not reported as failed each time, and returns once the link
 * is stable (serf.md 15.4).
 */
export function flippingLink(parts: TrialParts): void {
  const { scenario, stage, complain } = parts;
  const [faulty, ...others] = stage.wanted;
  if (faulty === undefined || others.length < 3 || scenario.profile !== 'lan' || !isSettled(parts)) return;
  const { world } = stage.cluster;
  const before = failures(others, [faulty]);
  for (let flip = 0; flip < FLIPS; flip += 1) {
    world.partition(separate([faulty.address]), 'flip');
    world.run(FLIP_MS);
    world.heal('flip');
    world.run(FLIP_MS);
  }
  const each = (failures(others, [faulty]) - before) / others.length;
  if (each > MOST_FAILURES)
    complain('flapping')(`${faulty.name} has failed ${each} times for each of the others`);
  if (!isSettled(parts)) return;
  world.run(faulty.config.steadyMs + AFTERWARDS_MS);
  for (const { name, serf } of others) {
    if (serf.peerHealth().flapping.has(faulty.name))
      complain('flapping')(`${name} still holds ${faulty.name} back`);
  }
}

/**
 * A quarter of the members are partitioned for a minute. The remaining members never report each other as
 * failed (memberlist.md 4.10).
 */
export function healedPartition(parts: TrialParts): void {
  const { stage, complain } = parts;
  if (stage.wanted.length < MANY_NODES || !isSettled(parts)) return;
  const healthy = [...stage.wanted];
  const away = healthy.splice(0, healthy.length / 4);
  const { world } = stage.cluster;
  const before = failures(healthy, healthy);
  // The shorter partition heals while members are still being declared dead.
  for (const cutMs of [CUT_MS, FLIP_MS]) {
    world.partition(separate(away.map(({ address }) => address)), 'quarter');
    world.run(cutMs);
    world.heal('quarter');
    world.run(AFTERWARDS_MS);
    if (!isSettled(parts)) break;
  }
  const wrong = failures(healthy, healthy) - before;
  if (wrong > 0) complain('healing')(`healthy members have reported each other as failed ${wrong} times`);
}

/** How often any of `by` has reported any of `about` as failed. */
function failures(by: readonly SimNode[], about: readonly SimNode[]): number {
  const counts = by.flatMap((node) => about.map(({ name }) => publishedOf(node, 'member-failed', name)));
  return counts.reduce((sum, count) => sum + count, 0);
}
