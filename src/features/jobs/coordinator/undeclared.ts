import type { JobCandidate, JobTargets, Selector } from '../../../api/jobs.ts';
import type { RequestOf } from '../../../api/operations.ts';
import { undeclaredText } from '../core/releases/reason.ts';
import { jobFinder } from '../core/tag.ts';
import { distinctSelectors, jobHosts, selectorTest } from '../releases/job-hosts.ts';
import type { CoordinatorHost } from './host.ts';

/** A host that does not answer delays the plan by at most this time. */
const MAX_ANSWER_MS = 2_000;
/** The warning names only the first hosts. The verdict at the end of the run covers all of them. */
const MAX_ASKED_HOSTS = 8;

/**
 * Adds the job's `tags` to a selection that is meant for all hosts, and warns about the hosts that lack the job. Such a
 * host is not a target even if a filter selects it, because its refusal would keep the run from becoming the current run.
 */
export async function withSelectors(
  selection: JobTargets,
  reported: readonly (Selector | undefined)[],
  { job, nodes, tags, services }: RequestOf<'job-targets'>,
  host: Pick<CoordinatorHost, 'members' | 'expectedBack' | 'requests'>,
): Promise<JobTargets> {
  const selectors = distinctSelectors(reported);
  const coversAll = selection.catchUp?.coversAll ?? nodes.length + tags.length + services.length === 0;
  if (selectors.length === 0 || !coversAll) return selection;
  const isSelected = selectorTest(selectors);
  const findJob = jobFinder(job);
  const lacking = new Set(
    host.members().flatMap(({ name, tags }) => (!findJob(tags) && isSelected(tags) ? name : [])),
  );
  const isTarget = ({ node }: JobCandidate): boolean => !lacking.has(node);
  // A program that uses the library cannot declare a job, and does not answer.
  const ask = (name: string): Promise<string[]> =>
    host.requests.ask(name, 'job-read', { id: selection.id, want: [] }, { timeoutMs: MAX_ANSWER_MS }).then(
      () => [name],
      () => [],
    );
  const candidates = jobHosts(job, selectors, host).filter(({ isDeclared }) => !isDeclared);
  const names = (await Promise.all(candidates.slice(0, MAX_ASKED_HOSTS).map(({ name }) => ask(name)))).flat();
  const warning = names.length === 0 ? [] : [`The run will fail, because ${undeclaredText(names)}.`];
  const warnings = [...(selection.warnings ?? []), ...warning];
  return { ...selection, targets: selection.targets.filter(isTarget), warnings, selectors };
}
