import type { JobPlan } from '../../../api/jobs.ts';
import { isAttempt } from '../core/catch-up/precedence.ts';
import type { JobReply } from '../core/messages.ts';
import { type Assessment, assessRun, releaseDigestOf } from '../core/releases/repair-run.ts';
import type { CoordinatorHost } from './host.ts';
import type { Peers } from './peers.ts';

/** Asks the targets whether a new run repairs them. Resolves to undefined unless an operator's run drains or reboots. */
export async function assessTargets(
  plan: JobPlan,
  peers: Pick<Peers, 'clusterFor' | 'isAlive' | 'tryAsk'>,
  host: Pick<CoordinatorHost, 'currentRun'>,
): Promise<Assessment | undefined> {
  const { request, services = [] } = plan;
  const { job } = request;
  const { member } = peers.clusterFor(job);
  const targets = request.targets.filter((node) => member(node)?.job?.drain || member(node)?.job?.reboot);
  if (targets.length === 0 || isAttempt(plan)) return undefined;
  const message = { job, services, release: releaseDigestOf(request) };
  const replies = new Map<string, JobReply<'job-checks'>>();
  const ask = async (node: string): Promise<void> => {
    const reply = await peers.tryAsk(node, 'job-checks', message);
    if (reply !== undefined) replies.set(node, reply);
  };
  await Promise.all(targets.filter((node) => peers.isAlive(node)).map(ask));
  return assessRun(plan, host.currentRun(job), replies);
}
