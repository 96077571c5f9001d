import type { JobCandidate, JobTargets } from '../../../api/jobs.ts';
import type { RequestOf } from '../../../api/operations.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { obstacleOf } from '../core/coordinator/parts.ts';
import { jobFinder } from '../core/tag.ts';
import { absentProblem, type SelectionSource } from './selection.ts';

export type Selection = Pick<JobTargets, 'targets' | 'absent' | 'catchUp'>;

/**
 * Adjusts the selection for a job that has `catch_up`. Failed and stopped members are omitted unless `-node` names them,
 * because they repeat the run when they return. The run gets its order when it starts.
 */
export function withCatchUp(
  selected: readonly JobCandidate[],
  { job, nodes }: RequestOf<'job-targets'>,
  source: Omit<SelectionSource, 'services'>,
  expectedBack: readonly MemberInfo[],
): Selection {
  if (!selected.some(({ catchUp }) => catchUp)) return { targets: selected };
  const isAway = ({ obstacle }: JobCandidate): boolean =>
    nodes.length === 0 && obstacle?.state === 'unreachable';
  const targets = selected.filter((target) => !isAway(target));
  const absent = selected
    .filter(isAway)
    .map(({ node }) => ({ node, stopped: source.members.get(node)?.status !== 'failed' }));
  if (targets.length === 0) throw absentProblem(absent.map(({ node }) => node));

  const findJob = jobFinder(job);
  const isAble = (name: string): boolean => obstacleOf(source.member(name), job) === undefined;
  const live = [...source.members.keys()].filter(isAble);
  const away = expectedBack.flatMap(({ name, tags }) => (findJob(tags) === undefined ? [] : [name]));
  const names = new Set(selected.map(({ node }) => node));
  const coversAll = nodes.length === 0 && [...live, ...away].every((name) => names.has(name));
  const isOnlyHost = live.length === 1 && live.every((name) => names.has(name));
  return {
    targets,
    ...(absent.length > 0 && { absent }),
    catchUp: { order: 0, coversAll, skipsBalancers: isOnlyHost, awaitsOthers: away.length > 0 },
  };
}
