import { expect, it } from 'vitest';
import { withoutRunningDrains } from '../../../../src/api/diagnosis.ts';
import type { ClusterProblem } from '../../../../src/api/health.ts';
import type { RunSummary } from '../../../../src/api/jobs.ts';
import { releaseFinding } from '../../../../src/api/release-finding.ts';
import type { ReleaseRecord } from '../../../../src/api/releases.ts';
import { verdictText } from '../../../../src/servers/ui/model/releases.ts';
import { headlineFor } from './headline-of.ts';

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

function ended(state: RunSummary['state'], ...failedOn: string[]): RunSummary {
  return { id: 'r2', state, counts: {}, ...(failedOn.length > 0 && { failedOn }) } as RunSummary;
}

function problem(what: string, ...members: string[]): ClusterProblem {
  return { what, severity: 'warning', text: what, next: '', members };
}

it.each<[string, Partial<ReleaseRecord>, string | undefined, string]>([
  [
    'a failed run that changed no host',
    { verdict: 'ok', last: ended('failed') },
    undefined,
    `The last run of deploy failed. ${ALIVE}`,
  ],
  [
    'a host that died in its turn',
    { verdict: 'ok', hosts: { current: ['web2'], absent: ['web1'] }, last: ended('failed', 'web1') },
    'deploy failed on web1.',
    ALIVE,
  ],
  [
    'a failed host that has the current run again',
    { verdict: 'ok', hosts: { current: ['web1'] }, last: ended('failed', 'web1') },
    undefined,
    `The last run of deploy failed on web1. ${ALIVE}`,
  ],
  [
    'a failed run that is current, and that its failed host has repeated',
    { run: 'r2', verdict: 'ok', hosts: { current: ['web1'] }, last: ended('failed', 'web1') },
    undefined,
    ALIVE,
  ],
  [
    'more failures than the run names',
    {
      hosts: { later: ['web1'] },
      repairs,
      last: { ...ended('failed', 'web1'), counts: { failed: 30, unknown: 1 } },
    },
    'deploy failed on web1 and 30 others.',
    ALIVE,
  ],
  ['a successful run', { verdict: 'ok', last: ended('succeeded') }, undefined, ALIVE],
  [
    'a host that failed in service',
    { hosts: { later: ['web1', 'web2'] }, repairs, last: ended('failed', 'web1') },
    'deploy failed on web1.',
    ALIVE,
  ],
  [
    'a cancelled run',
    { hosts: { later: ['web1'] }, repairs, last: ended('cancelled') },
    'deploy was cancelled.',
    ALIVE,
  ],
  [
    'a cancelled run whose script was killed',
    { hosts: { failed: ['web1'] }, repairs, last: ended('cancelled', 'web1') },
    'deploy was cancelled, and failed on web1.',
    ALIVE,
  ],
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
    'a failed run whose coordinator runs 3.0.0, and names no host',
    { hosts: { later: ['web1'] }, repairs, last: ended('failed') },
    'deploy failed: a later run is on web1.',
    ALIVE,
  ],
])('gives the headline for %s', (_, fields, text, rest) => {
  expect(headlineFor(MEMBERS, { releases: [release(fields)] })).toEqual({ problem: text, rest });
});

it('names a host beside a failed deploy only for problems that the verdict does not explain', () => {
  const failed = release({ hosts: { later: ['web1'], failed: ['web2'] }, repairs });
  const headline = (what: string) =>
    headlineFor(MEMBERS, { problems: [problem(what, 'web1')], releases: [failed] }).problem;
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
  expect(headlineFor(MEMBERS, { problems, releases: [release({ verdict: 'deploying', hosts })] })).toEqual({
    rest: `deploy is running. ${ALIVE}`,
  });
});

it('does not call a release current on all hosts while one catches up', () => {
  const finding = releaseFinding(
    release({ verdict: 'ok', hosts: { updating: ['web2'] }, catchingUp: ['web2'] }),
  );
  expect(verdictText(finding)).toBe('deploy is catching up on web2.');
});

it('reports the balancers that cannot use a server', () => {
  const problems = [problem('balancer', 'lb1', 'lb2')];
  expect(headlineFor(MEMBERS, { problems }).problem).toBe(
    'The balancers on lb1 and lb2 cannot use some servers.',
  );
});

it('reports what status reports: a long stop, a service without a host, and a problem of the whole cluster', () => {
  const absent = [{ name: 'db1', services: ['db'], overdue: true }];
  const { members: _members, ...general } = problem('skipped');
  expect(headlineFor(MEMBERS, { absent, problems: [general, problem('check', 'web1')] }).problem).toBe(
    'db1 stopped over 10 minutes ago. Service db is down. Problems on web1. The cluster has 1 problem.',
  );
});
