import { expect, it } from 'vitest';
import { JOBS_TAG } from '../../../../../src/api/jobs.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { encodeJobsTag } from '../../../../../src/features/jobs/core/tag.ts';
import { jobHosts } from '../../../../../src/features/jobs/releases/job-hosts.ts';

function member(name: string, role: string, followed: readonly string[], more: object = {}): MemberInfo {
  const jobs = followed.map((job) => ({
    name: job,
    drain: true,
    reboot: false,
    signed: false,
    catchUp: true,
  }));
  const tags = new Map([
    ['role', role],
    [JOBS_TAG, encodeJobsTag(jobs)],
  ]);
  return { name, status: 'alive', agent: 'reeve', tags, ...more } as unknown as MemberInfo;
}

it("covers the agents with the job's tags, but neither Serf nor the hosts of an unrelated deploy", () => {
  const members = [
    member('complete', 'web', ['deploy', 'assets']),
    member('db', 'db', []),
    member('partial', 'web', ['assets']),
    member('serf', 'web', [], { agent: undefined }),
    member('staging', 'web', ['deploy-staging']),
  ];
  const expectedBack = () => [member('down', 'web', ['deploy'], { status: 'failed' })];
  expect(
    jobHosts('deploy', [{ role: 'web' }, { role: '(' }], { members: () => members, expectedBack }),
  ).toMatchObject([
    { name: 'complete', isAlive: true, isDeclared: true },
    { name: 'down', isAlive: false, isDeclared: true },
    { name: 'partial', isAlive: true, isDeclared: false },
  ]);
});
