import { JOBS_TAG } from '../../../src/api/jobs.ts';
import type { HostReport } from '../../../src/api/releases.ts';
import type { JobMessage, JobReply } from '../../../src/features/jobs/core/messages.ts';
import { encodeJobsTag } from '../../../src/features/jobs/core/tag.ts';
import type { ReeveMembers } from '../fake-members.ts';
import { json, SERVING_MEMBERS, startJob } from './members.ts';

export const DEPLOY = 'deploy';

const JOBS = encodeJobsTag([{ name: DEPLOY, drain: false, reboot: false, signed: false, catchUp: true }]);

/** Healthy members with a job that has `catch_up`. Each reports the last run that it has executed. */
export function deployMembers(): ReeveMembers {
  const releases = new Map<string, { readonly run: string; readonly order: number }>();
  const reportOf = (node: string): HostReport => ({ ...releases.get(node), checks: { result: 'passing' } });
  return {
    ...SERVING_MEMBERS,
    tagsOf: (index) => ({ ...SERVING_MEMBERS.tagsOf(index), [JOBS_TAG]: JOBS }),
    topics: {
      ...SERVING_MEMBERS.topics,
      health: (_request, node) => json({ problems: [], jobs: [{ job: DEPLOY, host: reportOf(node) }] }),
      'job-checks': (_request, node) =>
        json({ host: reportOf(node), hasRelease: releases.has(node) } satisfies JobReply<'job-checks'>),
      'job-survey': (_request, node) => {
        const order = releases.get(node)?.order;
        const reply = { latest: [], stored: [], open: [], ...(order !== undefined && { order }) };
        return json(reply satisfies JobReply<'job-survey'>);
      },
      'job-store': (request) => {
        const { term, ledger }: JobMessage<'job-store'> = JSON.parse(String(request));
        return json({
          state: { term, revision: 1 },
          ...(ledger && { ledger }),
        } satisfies JobReply<'job-store'>);
      },
      'job-start': (request, node) => {
        const { plan } = (JSON.parse(String(request)) as JobMessage<'job-start'>).run;
        releases.set(node, { run: plan.request.id, order: plan.catchUp?.order ?? 0 });
        return startJob(request, node);
      },
    },
  };
}
