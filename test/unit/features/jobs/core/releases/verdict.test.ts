import { expect, it } from 'vitest';
import type { HostReport } from '../../../../../../src/api/releases.ts';
import { workingReleases } from '../../../../../../src/features/jobs/core/releases/repair-run.ts';
import { type Answer, verdictOf } from '../../../../../../src/features/jobs/core/releases/verdict.ts';

const WANTED = { id: 'wanted', order: 5, acceptsSame: true };
const FAILING = { checks: { result: 'failing' } } as const;

const report = (more: Partial<HostReport> = {}): HostReport => ({
  order: 5,
  checks: { result: 'passing' },
  ...more,
});

function verdictOn(answers: readonly Answer[], isDeclared = true, unsuccessfulRun?: string) {
  const hosts = answers.map((_, at) => ({
    name: `${at}`,
    isAlive: true,
    isDeclared,
    isInMaintenance: false,
  }));
  return verdictOf(hosts, (name) => answers[Number(name)] as Answer, { ...WANTED, unsuccessfulRun });
}

it.each<[Answer, string, boolean]>([
  [report(), 'current', false],
  [report({ order: 6, isSame: true }), 'current', false],
  [report(FAILING), 'failing', true],
  [report({ ...FAILING, maintenance: 'automatic' }), 'current', false],
  [report({ order: 6 }), 'later', true],
  [report({ order: 4 }), 'behind', true],
  [report({ order: 4, maintenance: 'automatic' }), 'behind', false],
  [report({ progress: 'failed' }), 'failed', true],
  ['silent', 'unknown', true],
  ['unreported', 'unknown', true],
])('a host that answers %j is %s, and differs: %s', (answer, state, differs) => {
  expect(verdictOn([answer]).findings).toMatchObject([{ state, differs }]);
});

it('names an agent without the job, but not a program that uses the library', () => {
  expect(verdictOn(['unreported', 'unsupported'], false)).toMatchObject({
    findings: [{ state: 'undeclared', differs: true }],
    repairs: [{ action: 'declare' }],
  });
});

const HOTFIX = report({ progress: 'failed', replacesFailing: true });

it.each<[string, Answer[], string[]]>([
  ['a failed deploy', [report({ progress: 'failed' }), report()], ['rollback current']],
  [
    'a failed deploy and one sick host',
    [report({ order: 6 }), report(FAILING), report()],
    ['rollback current'],
  ],
  ['a failed hotfix', [HOTFIX, report(FAILING)], ['rollback previous']],
  ['a hotfix that has failed everywhere', [HOTFIX], ['rollback previous']],
  ['a failed hotfix for an outage that has ended', [HOTFIX, report()], ['rollback current']],
  ['a failing current release', [report(FAILING)], ['suspect previous']],
  [
    'a failed attempt',
    [report({ progress: 'failed', isSame: true }), report()],
    ['redeploy current', 'suspect previous'],
  ],
  [
    'the start of an attempt',
    [report({ progress: 'updating', isSame: true }), report()],
    ['redeploy current'],
  ],
  ['the start of another release', [report({ progress: 'updating' }), report()], []],
])('chooses the repair after %s', (_title, answers, expected) => {
  expect(verdictOn(answers).repairs.map(({ action, release }) => `${action} ${release}`)).toEqual(expected);
});

it.each([
  ['a later run has failed', 'later', ['rollback']],
  ['the current run has failed', 'wanted', ['redeploy']],
  ['the last run has succeeded', undefined, []],
])('chooses the repair for a host that reports no release if %s', (_title, unsuccessfulRun, expected) => {
  const { repairs } = verdictOn([report(), 'unreported'], true, unsuccessfulRun);
  expect(repairs).toEqual(expected.map((action) => ({ action, release: 'current' })));
});

it('knows the current and the previous release of a job without catch_up, but no withdrawn one', () => {
  expect([workingReleases(['a', 'b', 'c']), workingReleases(['a', 'b', 'a'])]).toEqual([['c', 'b'], ['a']]);
});
