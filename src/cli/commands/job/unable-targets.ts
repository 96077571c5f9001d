// Names the targets that cannot run a job, before the run drains any host.

import type { JobCandidate, Rollout } from '../../../api/jobs.ts';
import { fixable, type Reader, warn } from '../../../base/message.ts';
import { nodeList } from './node-list.ts';

const MAX_WARNINGS = 10;

/** Warns of each problem, and throws if the run would stop at those targets after it has changed others. */
export function checkTargets(targets: readonly JobCandidate[], rollout: Rollout, reader: Reader): void {
  const unable = targets.filter(({ problem }) => problem !== undefined);
  const namesOf = (group: readonly JobCandidate[]): string => nodeList(group.map(({ node }) => node));
  const groups = Map.groupBy(unable, ({ problem }) => problem);
  for (const [problem, group] of groups.entries().take(MAX_WARNINGS))
    warn(reader, `${namesOf(group)} cannot run the job: ${problem}`);
  if (unable.length <= (rollout.maxFailures ?? Infinity)) return;
  throw fixable(
    `Nothing was started, because the run would stop at ${namesOf(unable)}.`,
    'Repair that, and repeat the command.',
    `To run the job anyway, add -max-failures=${unable.length}.`,
  );
}
