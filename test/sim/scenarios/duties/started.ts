import { byRendezvous } from '../../../../src/features/duties/core/rendezvous.ts';
import { DutyCluster, type DutyConfig } from './cluster.ts';

/** The names of three hosts, in the order in which they become owners. */
export const [A = '', B = '', C = ''] = byRendezvous(
  'vip',
  ['n1', 'n2', 'n3'].map((name) => ({ name, weight: 1 })),
);
export const HEARTBEATS = { leaseMs: 2_000 };
export const VOTERS = { leaseMs: 2_000, voters: ['n1', 'n2', 'n3'] };
export const LEASES = [
  ['heartbeats', HEARTBEATS],
  ['voters', VOTERS],
] as const;

/** Starts three agents, and makes the first one the owner. A host whose configuration is null does not offer the duty. */
export async function started(
  config: DutyConfig,
  { b: configOfB = config, c: configOfC = config }: Record<string, DutyConfig | null> = {},
) {
  const cluster = new DutyCluster(31, 3);
  const [a, b, c] = [cluster.stage.host(A), cluster.stage.host(B), cluster.stage.host(C)];
  cluster.ranks.set(a, '3').set(b, '1').set(c, '2');
  cluster.configure(a, config);
  if (configOfB !== null) cluster.configure(b, configOfB);
  if (configOfC !== null) cluster.configure(c, configOfC);
  await cluster.start();
  await cluster.run(2_000);
  await cluster.take(a);
  await cluster.untilWorking(a);
  await cluster.run(3_000);
  Object.assign(cluster, { events: [], maxWorking: 1 });
  return { cluster, a, b, c };
}
