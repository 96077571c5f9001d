import type { Millis } from '../../../../src/base/machine.ts';
import { FAULTS } from '../faults.ts';
import { pick } from '../stage.ts';
import type { JobHost } from './job-host.ts';
import { startRun } from './operator.ts';

const AWAY_MS = 30_000;

/**
 * Takes the coordinator of an active run away, and usually runs the same job on another target in the meantime. The
 * invariant needs that target to answer when the coordinator returns, so no other fault may happen.
 */
export function rollBack({ scene: { stage, hosts, monitor } }: JobHost): void {
  const { random, world } = stage;
  const run = [...monitor.runs.values()].at(-1);
  const report = run?.reports.get(run.origin);
  if (run === undefined || run.absence !== undefined || report?.status.state !== 'running') return;
  const { origin, plan } = run;
  const { targets } = report.status;
  const fault = pick(random, ['power loss', 'graceful stop', 'stall', 'suspend'] as const);
  const waiting = targets.filter(({ state }) => state === 'waiting').map(({ node }) => node);
  run.absence = { term: report.term, until: world.now + AWAY_MS, waiting };
  origin.base.note?.(fault.toUpperCase());
  FAULTS[fault](origin.base, AWAY_MS);
  const others = hosts.filter((host) => host !== origin && plan.request.targets.includes(host.name));
  if (others.length === 0 || random.below(3) === 0) return;
  const target = pick(random, others);
  const afterMs: Millis = pick(random, [5_000, 15_000, 25_000]);
  const given = { rollout: plan.rollout, nodes: [target.name] };
  stage.endAfter(afterMs, () => target.base.isAwake && void startRun(target, plan.request.job, given));
}
