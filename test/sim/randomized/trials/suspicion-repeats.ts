import { shuffle } from '../../../../src/base/random.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { isSettled, statusOf, type TrialParts } from './steady-state.ts';

/** Checks that a member that missed a death, its own or another member's, catches up (memberlist.md 4.10). */

/** After this time, the neighbours have declared a killed process dead, and the gossip about it has ended. */
const SPREAD_MS = 5_000;
/** Shorter than any node's delay before it reconnects to a failed member. */
const AT_ONCE_MS = 500;
const MANY_NODES = 16;
/**
 * Three consecutive periods: the deaths are declared, the gossip about them ends, and the repeated suspicions
 * arrive.
 */
const INQUEST_MS = 1_100;
const DEAF_MS = 2_000;
const REMINDED_MS = 1_500;
/**
 * All of a member's predecessors on the rings may be dead and undetected, or may have missed the death too.
 */
const TRIES = 3;

/** A restarted member is seen immediately, even if it joins through a node that never knew it. */
export function returnThroughStranger(parts: TrialParts): void {
  const { scenario, stage, complain } = parts;
  const [returner, stranger, ...others] = stage.wanted;
  if (returner === undefined || stranger === undefined || others.length < 3) return;
  if (scenario.profile !== 'lan' || !isSettled(parts)) return;
  const { world } = stage.cluster;
  world.run(SPREAD_MS);
  returner.crash({ disk: 'lost' });
  world.run(SPREAD_MS);
  stranger.crash({ disk: 'lost' });
  stranger.boot();
  stranger.join(others.slice(0, 1));
  world.run(SPREAD_MS);
  returner.boot();
  returner.join([stranger]);
  world.run(AT_ONCE_MS);
  if (others.every((node) => statusOf(node, returner.name) === 'dead'))
    complain('return')(`${returner.name} has joined ${stranger.name}, and is still dead for all others`);
}

/**
 * A quarter of the processes are killed. A member that misses the gossip about them soon stops considering
 * them alive.
 */
export function massDeath(parts: TrialParts): void {
  const { scenario, stage, complain } = parts;
  if (stage.wanted.length < MANY_NODES || scenario.profile !== 'lan' || !isSettled(parts)) return;
  let missed: string[] = [];
  for (let tries = 0; tries < TRIES; tries += 1) {
    missed = killQuarter(parts);
    if (!isSettled(parts)) complain('mass-death')('the cluster does not come to rest when they are back');
    if (missed.length === 0) return;
  }
  complain('mass-death')(`${TRIES} times in a row the dead are alive: ${missed.join(', ')}`);
}

/**
 * Kills a quarter of the nodes, and restarts them. Returns the confirmed deaths that a briefly isolated
 * member has missed.
 */
function killQuarter({ stage, random }: TrialParts): string[] {
  const living = [...stage.wanted];
  shuffle(living, random);
  const killed = living.splice(0, living.length / 4);
  const deaf = living.pop() as SimNode;
  const { world } = stage.cluster;
  world.run(SPREAD_MS);
  for (const node of killed) node.crash();
  world.run(INQUEST_MS);
  world.partition(separate([deaf.address]), 'deaf');
  world.run(DEAF_MS);
  world.heal('deaf');
  const proved = killed.filter(({ name }) => living.some((node) => statusOf(node, name) === 'dead'));
  world.run(REMINDED_MS);
  const missed = proved.filter(({ name }) => statusOf(deaf, name) === 'alive');
  for (const node of killed) node.boot();
  return missed.map(({ name }) => `${name} for ${deaf.name}`);
}
