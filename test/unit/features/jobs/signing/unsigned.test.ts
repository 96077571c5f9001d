import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../../../support/folder.ts';
import { startAgent } from '../../../handlers/lone-agent.ts';

const KEY = { encrypt_key: Buffer.alloc(32).toString('base64') };
const REFUSED = /accepts gossip without a key, so it refuses the jobs that have no 'signers' \(hello\)/;

function withJob(settings: object, fields: object = {}): object {
  const jobs = { hello: { run: 'echo greeting', ...fields } };
  return { ...settings, state_dir: join(folderOfTest(), 'state'), jobs };
}

it.each([
  ['has no gossip key', {}],
  ['still accepts plaintext', { ...KEY, gossip_verify_incoming: false }],
])('refuses a job without signers if the agent %s, and says so beforehand', async (_title, settings) => {
  const { reeve, file } = await startAgent(withJob(settings));
  expect((await reeve(`config check ${file}`)).stderr).toMatch(REFUSED);
  expect((await reeve('health')).stdout).toMatch(REFUSED);
  expect((await reeve('job run -stdin=false -dry-run hello')).stdout).toMatch(/web1 +refused: .*'signers'/);
  const run = await reeve('job run -stdin=false hello');
  expect(run.code).toBe(1);
  expect(run.stdout).toMatch(/refused.*has no 'signers'/);
});

it('runs a job without signers if the agent has a gossip key', async () => {
  const { reeve } = await startAgent(withJob(KEY));
  expect((await reeve('health')).stdout).not.toContain('signers');
  expect((await reeve('job run -stdin=false hello')).stdout).toContain('greeting');
});

it('runs the job after a reload that sets signers to none, but not after one that only adds a key', async () => {
  const config = withJob({});
  const { reeve, configure } = await startAgent(config);
  configure({ ...config, ...KEY });
  await reeve('reload');
  expect((await reeve('job run -stdin=false hello')).stdout).toContain('refused');
  configure({ ...config, jobs: { hello: { run: 'echo greeting', signers: 'none' } } });
  await reeve('reload');
  expect((await reeve('health')).stdout).not.toContain('signers');
  expect((await reeve('job run -stdin=false hello')).stdout).toContain('greeting');
});
