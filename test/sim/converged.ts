import type { SimCluster } from '../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../src/sim/cluster/node.ts';
import type { SimNodeConfig } from '../../src/sim/cluster/node-config.ts';

/**
 * Adds nodes n1…nN that know each other from the start, as if from an earlier push/pull, without joins,
 * gossip or events. All tables share each member's facts. A run that starts this way does not show that the
 * cluster can form, and must state that it used this shortcut.
 */
export function formConverged(
  cluster: SimCluster,
  count: number,
  config?: SimNodeConfig | ((index: number) => SimNodeConfig),
): SimNode[] {
  const made: SimNode[] = [];
  for (let i = 0; i < count; i += 1) {
    made.push(cluster.add(`n${i + 1}`, typeof config === 'function' ? config(i) : config));
  }
  const known = made.map(({ swim }) => {
    const { facts, incarnation, status, since } = swim.self;
    return { facts, incarnation, status, since };
  });
  for (const { address, serf } of made) cluster.world.command(address, (now) => serf.preload(now, known));
  return made;
}

/** True if every running node considers all running nodes alive, and considers no other node alive. */
export function hasConverged({ running }: SimCluster): boolean {
  const names = new Set(running.map((node) => node.name));
  return running.every((node) => {
    const alive = node.alive();
    return alive.length === names.size && alive.every((name) => names.has(name));
  });
}
