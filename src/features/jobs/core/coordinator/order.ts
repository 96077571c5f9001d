import type { JobPlan } from '../../../../api/jobs.ts';
import { type ClusterParts, obstacleOf } from './parts.ts';

/** Digit sequences are padded to this length, so that comparing two names as text compares their numbers by value. */
const NUMBER_WIDTH = 20;

/** Sorts targets by name, with `web2` before `web10`, and puts the coordinator's own host last. */
export function executionOrder(names: readonly string[], self: string): string[] {
  const compare = (a: string, b: string): number => +(a > b) - +(a < b);
  return names
    .map((name) => ({ name, key: name.replace(/\d+/g, (digits) => digits.padStart(NUMBER_WIDTH, '0')) }))
    .sort(
      (a, b) => +(a.name === self) - +(b.name === self) || compare(a.key, b.key) || compare(a.name, b.name),
    )
    .map(({ name }) => name);
}

/**
 * Chooses the witnesses, which are the members that store the ledger of a run. A run needs no witnesses if it has no
 * `-batch` and drains no host. The witnesses are spread evenly over the order of execution, so that the witnesses
 * rarely reboot at the same time.
 */
export function chooseWitnesses(
  { request, rollout }: JobPlan,
  cluster: Pick<ClusterParts, 'self' | 'member'>,
): string[] {
  const { self } = cluster;
  if (rollout.batch === 0 && !request.targets.some((name) => cluster.member(name)?.job?.drain)) return [];
  const able = executionOrder(request.targets, self).filter(
    (name) => name !== self && obstacleOf(cluster.member(name), request.job) === undefined,
  );
  // With the coordinator as the third witness, the ledger survives the loss of any one host.
  if (able.length === 0 || able.length === 2) return [...able, self];
  const count = [5, 3].find((size) => size <= able.length) ?? 1;
  return Array.from(
    { length: count },
    (_, at) => able[Math.floor(((at + 0.5) * able.length) / count)] as string,
  );
}

export const majorityOf = (witnesses: readonly string[]): number => (witnesses.length >> 1) + 1;
