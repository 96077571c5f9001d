import { expect, it } from 'vitest';
import type { ClusterProblem } from '../../../../src/api/health.ts';
import type { RunSummary } from '../../../../src/api/jobs.ts';
import type { ReleaseRecord } from '../../../../src/api/releases.ts';
import { headlineOf } from '../../../../src/servers/ui/model/headline.ts';
import { withoutRunningDrains } from '../../../../src/servers/ui/model/releases.ts';

const MEMBERS = ['web1', 'web2'].map((name) => ({
  name,
  address: '10.0.0.1',
  port: 7946,
  status: 'alive' as const,
  tags: {},
  agent: '',
  self: false,
}));
const ALIVE = 'All 2 members are alive.';
const repairs = [{ action: 'rollback' }] as const;

function release(fields: Partial<ReleaseRecord>): ReleaseRecord {
  return { job: 'deploy', run: 'r1', verdict: 'differs', hosts: {}, repairs: [], ...fields };
}

const ended = (state: RunSummary['state']) => ({ state }) as RunSummary;

function problem(what: string, ...members: string[]): ClusterProblem {
  return { what, severity: 'warning', text: what, next: '', members };
}

it.each<[string, Partial<ReleaseRecord>, string | undefined, string]>([
  ['a failed run that changed no host', { verdict: 'ok', last: ended('failed') }, undefined, ALIVE],
  [
    'a running deploy',
    { verdict: 'deploying', hosts: { failed: ['web1'] } },
    undefined,
    `deploy is running. ${ALIVE}`,
  ],
  ['a host that catches up', { hosts: { updating: ['web2'] } }, undefined, `deploy: updating web2. ${ALIVE}`],
  [
    'a host that does not report its release',
    { hosts: { unknown: ['web2'] } },
    undefined,
    `deploy: the release is unknown on web2. ${ALIVE}`,
  ],
  [
    'a host that is behind',
    { hosts: { behind: ['web2'] } },
    undefined,
    `deploy: the current run is missing on web2. ${ALIVE}`,
  ],
  [
    'a failed host',
    { hosts: { later: ['web1'], failed: ['web2'] }, repairs },
    'deploy failed on web2.',
    ALIVE,
  ],
  [
    'a lost coordinator',
    { hosts: { updating: ['web1'] }, last: ended('interrupted') },
    'deploy was interrupted.',
    ALIVE,
  ],
  [
    'a trial',
    { hosts: { current: ['web2'], later: ['web1'] }, repairs },
    'deploy: a later run is on web1.',
    ALIVE,
  ],
  [
    'a canary that failed in service',
    { hosts: { later: ['web1'] }, repairs, last: ended('failed') },
    'deploy failed: a later run is on web1.',
    ALIVE,
  ],
])('gives the headline for %s', (_, fields, text, rest) => {
  expect(headlineOf(MEMBERS, [], [], [], [release(fields)])).toEqual({ problem: text, rest });
});

it('names a host beside a failed deploy only for problems that the verdict does not explain', () => {
  const failed = release({ hosts: { later: ['web1'], failed: ['web2'] }, repairs });
  const headline = (what: string) => headlineOf(MEMBERS, [], [], [problem(what, 'web1')], [failed]).problem;
  expect(headline('job')).toBe('deploy failed on web2.');
  expect(headline('handler')).toBe('deploy failed on web2. Problems on web1.');
});

it('omits the problems of a drain only for the host that a running deploy is updating', () => {
  const problems = [problem('check', 'web1', 'web2'), problem('maint', 'web1'), problem('handler', 'web1')];
  const hosts = { updating: ['web1'] };
  expect(withoutRunningDrains(problems, [release({ verdict: 'deploying', hosts })])).toEqual([
    problem('check', 'web2'),
    problem('handler', 'web1'),
  ]);
  expect(withoutRunningDrains(problems, [release({ hosts })])).toEqual(problems);
});

it('does not blame the hosts that a running rollback is about to repair', () => {
  const hosts = { updating: ['web1'], failed: ['web2'] };
  const problems = [problem('job', 'web1', 'web2')];
  expect(headlineOf(MEMBERS, [], [], problems, [release({ verdict: 'deploying', hosts })])).toEqual({
    rest: `deploy is running. ${ALIVE}`,
  });
});

it.each([
  ['r2', 0],
  ['r1', 2],
])('while r2 runs, gives a host of 2.0.0 that %s has drained %i problems', (id, count) => {
  const problems = [
    problem('check', 'web1'),
    { ...problem('maint', 'web1'), text: `run ${id} of job deploy` },
  ];
  const last = { ...ended('running'), id: 'r2' };
  const running = release({ verdict: 'deploying', hosts: { unknown: ['web1'] }, last });
  expect(withoutRunningDrains(problems, [running])).toHaveLength(count);
});
