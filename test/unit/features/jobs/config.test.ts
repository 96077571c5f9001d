import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { flagsForPaths } from '../../../../src/agent/config/read/flags.ts';
import { inspectSources } from '../../../../src/agent/inspect/inspect.ts';
import { activeJobs } from '../../../../src/features/jobs/config.ts';
import { folderOfTest } from '../../../support/folder.ts';

function inspect(config: object) {
  const folder = folderOfTest();
  const file = join(folder, 'reeve.json');
  writeFileSync(file, JSON.stringify({ bind: '127.0.0.1', state_dir: folder, ...config }));
  return inspectSources(flagsForPaths([file]), {}, systemHost);
}

const JOB = { run: 'true' };
const DEPLOY = { ...JOB, drain: true, catch_up: true };
const manyJobs = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`job${n}`, JOB]));

describe('the jobs key', () => {
  it('fills in the defaults, and takes the timeout from handler_timeout', async () => {
    const { config, faults } = await inspect({
      handler_timeout: '7s',
      jobs: { up: { command: ['uptime'] } },
    });
    expect(faults).toEqual([]);
    expect(config?.jobs).toMatchObject([
      { name: 'up', command: ['uptime'], timeoutMs: 7_000, drain: false, reboot: false, signers: undefined },
    ]);
  });

  it.each<[string, object, RegExp]>([
    ['no program', { jobs: { a: {} } }, /either 'run' or 'command'/],
    ['an invalid name', { jobs: { '-a': JOB } }, /the name of a job/],
    ['an unknown user', { jobs: { a: { ...JOB, user: 'no-such-user' } } }, /Invalid job 'a': user/],
    ['a wait without a drain', { jobs: { a: { ...JOB, drain_wait: '1s' } } }, /has no effect/],
    ['an empty signers path', { jobs: { a: { ...JOB, signers: '' } } }, /'signers' is empty/],
    ['checks without a drain', { jobs: { a: { ...JOB, checks: [] } } }, /'checks' has no effect/],
    [
      'an unknown check',
      { checks: { ready: JOB }, jobs: { a: { ...JOB, drain: true, checks: ['redy'] } } },
      /no check named 'redy'.*Did you mean 'ready'/,
    ],
    ['catch_up without a check', { jobs: { a: DEPLOY } }, /'catch_up' needs a check/],
    ['catch_up without a drain', { jobs: { a: { ...JOB, catch_up: true } } }, /needs "drain": true/],
    ['catch_up with a reboot', { jobs: { a: { ...DEPLOY, reboot: true } } }, /with 'reboot'/],
    ['catch_up with signers', { jobs: { a: { ...DEPLOY, signers: '/etc/signers' } } }, /'signers' file/],
    ['an invalid tag filter', { jobs: { a: { ...JOB, tags: { role: '(' } } } }, /'tags.role' is not a valid/],
    ['too many jobs', { jobs: manyJobs(49) }, /limit is 48/],
    ['tags that leave no space', { tags: { a: 'x'.repeat(300) }, jobs: manyJobs(48) }, /does not fit/],
    ['a protocol without tags', { protocol: 2, jobs: { a: JOB } }, /has no tags/],
  ])('rejects %s', async (_what, config, text) => {
    expect((await inspect(config)).faults).toMatchObject([{ text: expect.stringMatching(text) }]);
  });
});

it('declares a job only while the whole value of each tag matches', async () => {
  const jobs = { a: { ...DEPLOY, signers: 'none', tags: { role: 'web|api' } } };
  const { config } = await inspect({ checks: { app: JOB }, jobs });
  const countWith = (role: string): number =>
    activeJobs(config?.jobs ?? [], new Map([['role', role]])).length;
  expect(['web', 'api', 'webcache', ''].map(countWith)).toEqual([1, 1, 0, 0]);
});

it('notes that jobs need a state directory', async () => {
  expect((await inspect({ state_dir: '', jobs: { a: JOB } })).notes.join()).toMatch(
    /Jobs need a state directory/,
  );
});
