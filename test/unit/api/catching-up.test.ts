import { expect, it } from 'vitest';
import { diagnose } from '../../../src/api/diagnosis.ts';
import { verdictOf } from '../../../src/features/jobs/core/releases/verdict.ts';

it.each([
  [['web2'], 0],
  [[], 1],
])('with the hosts %j catching up normally, each finding appears %i times', (catchingUp, count) => {
  const { affected, reported } = diagnose({
    members: [{ name: 'web2', status: 'alive', tags: new Map([['maint', 'catching up']]) }],
    services: [{ name: 'web', healthy: 1, total: 2, instances: [{ node: 'web1' }, { node: 'web2' }] }],
    problems: ['job', 'disk'].map((what) => ({ what, members: ['web2'] })),
    releases: [{ job: 'deploy', verdict: 'ok', hosts: {}, repairs: [], catchingUp }],
  });
  expect([affected.maintenance.length, affected.degraded.length]).toEqual([count, count]);
  expect(reported.map(({ what }) => what)).toEqual(count === 0 ? ['disk'] : ['job', 'disk']);

  const report = { maintenance: 'automatic', checks: {}, isCatchingUp: count === 0 };
  const hosts = [{ name: 'web2', isAlive: true, isDeclared: true, isInMaintenance: true }];
  expect(verdictOf(hosts, () => report, { id: '1', order: 1 }).repairs).toHaveLength(count);
});
