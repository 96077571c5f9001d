import { expect, it } from 'vitest';
import { JOBS_TAG } from '../../../../../src/api/jobs.ts';
import type { RequestOf } from '../../../../../src/api/operations.ts';
import { seededRandom } from '../../../../../src/base/random.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import type { CoordinatorHost } from '../../../../../src/features/jobs/coordinator/host.ts';
import { CoordinatorService } from '../../../../../src/features/jobs/coordinator/service.ts';
import { encodeJobsTag } from '../../../../../src/features/jobs/core/tag.ts';
import { member } from '../../../../support/member.ts';

const JOBS = encodeJobsTag([
  { name: 'deploy', drain: true, reboot: false, signed: false, catchUp: true },
  { name: 'report', drain: false, reboot: false, signed: false },
]);

/** Selects among web1, web2 and so on, which have these statuses. A member that has `left` is stopped. */
function select(statuses: readonly MemberInfo['status'][], filters: Partial<RequestOf<'job-targets'>> = {}) {
  const members = statuses.map((status, at) =>
    member(`web${at + 1}`, { status, tags: new Map(Object.entries({ n: `${at + 1}`, [JOBS_TAG]: JOBS })) }),
  );
  const service = new CoordinatorService({
    self: 'lb',
    clock: { wall: () => 0 },
    random: seededRandom(1),
    services: { version: 1 },
    members: () => members,
    expectedBack: () => members.filter(({ status }) => status !== 'alive'),
  } as unknown as CoordinatorHost);
  return service.targets({ job: 'deploy', nodes: [], tags: [], services: [], ...filters });
}

it('omits failed and stopped hosts, and still covers all hosts', async () => {
  expect(await select(['alive', 'alive', 'failed', 'left'])).toMatchObject({
    targets: [{ node: 'web1' }, { node: 'web2' }],
    absent: [{ node: 'web3' }, { node: 'web4' }],
    catchUp: { coversAll: true, skipsBalancers: false },
  });
});

it('makes a stopped host an unreachable target of a job without catch_up', async () => {
  const { targets, absent } = await select(['alive', 'left'], { job: 'report' });
  expect([targets.map(({ obstacle }) => obstacle?.state), absent]).toEqual([
    [undefined, 'unreachable'],
    undefined,
  ]);
});

it.each<[MemberInfo['status'][], object, boolean]>([
  [['alive', 'alive'], { tags: ['n=.'] }, true],
  [['alive', 'alive'], { tags: ['n=1'] }, false],
  [['alive', 'left'], { tags: ['n=1'] }, false],
  [['alive', 'alive'], { nodes: ['web1', 'web2'] }, false],
])('among %j, the filter %j covers all hosts: %s', async (statuses, filters, coversAll) => {
  expect((await select(statuses, filters)).catchUp).toMatchObject({ coversAll });
});

it('warns about the only live host, and refuses a run without one', async () => {
  expect(await select(['alive', 'left'])).toMatchObject({
    catchUp: { skipsBalancers: true, awaitsOthers: true },
    warnings: [expect.stringContaining('may get requests')],
  });
  await expect(select(['failed', 'left'])).rejects.toThrow('Nothing was started');
});
