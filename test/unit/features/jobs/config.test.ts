import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { flagsForPaths } from '../../../../src/agent/config/read/flags.ts';
import { inspectSources } from '../../../../src/agent/inspect/inspect.ts';
import { folderOfTest } from '../../../support/folder.ts';

function inspect(config: object) {
  const folder = folderOfTest();
  const file = join(folder, 'reeve.json');
  writeFileSync(file, JSON.stringify({ bind: '127.0.0.1', state_dir: folder, ...config }));
  return inspectSources(flagsForPaths([file]), {}, systemHost);
}

const JOB = { run: 'true' };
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
    ['too many jobs', { jobs: manyJobs(49) }, /limit is 48/],
    ['tags that leave no space', { tags: { a: 'x'.repeat(300) }, jobs: manyJobs(48) }, /does not fit/],
    ['a protocol without tags', { protocol: 2, jobs: { a: JOB } }, /has no tags/],
  ])('rejects %s', async (_what, config, text) => {
    expect((await inspect(config)).faults).toMatchObject([{ text: expect.stringMatching(text) }]);
  });
});

it('notes that jobs need a state directory', async () => {
  expect((await inspect({ state_dir: '', jobs: { a: JOB } })).notes.join()).toMatch(
    /Jobs need a state directory/,
  );
});
