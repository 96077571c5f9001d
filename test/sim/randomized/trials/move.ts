import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import type { TrialParts } from './steady-state.ts';

/** Within this time, a leaving node has exited, and the reachable members list it as left. */
const LEFT_MS = 15_000;
/**
 * Within this time, a returning node is known to the members that it joins, even if it first tries the
 * isolated member (TCP timeout).
 */
const BACK_MS = 15_000;
const LOOK_EVERY_MS = 50;

/**
 * The name of a member that left may move immediately (memberlist.md 3.2), so the members that a returning
 * node joins accept its new address. One member is isolated during the move, and gossips the old address
 * afterwards. No member may accept that address, and all views must converge.
 */
export function movesAfterLeaving({ stage, random, complain }: TrialParts): void {
  const { cluster } = stage;
  const { world } = cluster;
  const nodes = stage.wanted;
  const leaver = nodes[random.below(nodes.length)] as SimNode;
  const others = nodes.filter((node) => node !== leaver);
  const deaf = others[random.below(others.length)] as SimNode;
  const told = others.filter((node) => node !== deaf);
  world.partition(separate([deaf.address]), 'a deaf member');
  stage.leave(leaver);
  const isGone = (): boolean =>
    !leaver.isRunning && told.every((node) => node.swim.members.get(leaver.name)?.status === 'left');
  // Gossip may miss a member, which then correctly rejects the new address for a while.
  if (world.runUntil(isGone, LEFT_MS, LOOK_EVERY_MS) !== undefined) {
    stage.returnElsewhere(leaver);
    const isBack = (): boolean => told.some((node) => livesAt(node, leaver));
    if (world.runUntil(isBack, BACK_MS, LOOK_EVERY_MS) === undefined)
      complain('move')(`${leaver.name} left and came back under another address; nobody believes it`);
  }
  world.heal('a deaf member');
}

/** True if `node` considers `other` alive at its current address. */
function livesAt(node: SimNode, other: SimNode): boolean {
  const known = node.swim.members.get(other.name);
  return known?.status === 'alive' && known.facts.address.ip === other.address.ip;
}
