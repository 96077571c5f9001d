import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';
import { run } from '../cli/fake-context.ts';
import { startAgent } from '../handlers/lone-agent.ts';

it('keeps the arguments of event_handlers out of the log and the health report', async () => {
  const entry = 'user:deploy=URL=https://chat.example/sesame false sesame';
  const { reeve, log } = await startAgent({
    log_level: 'debug',
    event_handlers: [entry, entry, 'user:deploy=/missing/notify.sh sesame'],
  });
  await reeve('event -wait deploy');
  await reeve('handlers rerun notify.sh');
  expect(log()).toContain("Handler 'notify.sh' is being rerun");
  expect(log()).toContain("Error invoking script '/missing/notify.sh ...'");
  expect(log() + (await reeve('health -json')).stdout).not.toContain('sesame');
});

it('keeps the arguments of exec: out of the log and the health report', async () => {
  const { reeve, log } = await startAgent({ retry_join: ['exec:false sesame', 'exec:true sesame'] });
  await until(() => log().includes('join addresses from exec:false ...'), { context: log });
  expect(log() + (await reeve('health -json')).stdout).not.toContain('sesame');
});

it('keeps a key that a reload finds in keyring_file out of the log and the health report', async () => {
  const key = 'abcdefghijklmnopqrstuvwxyz012345';
  const { reeve, log, configure } = await startAgent({ encrypt_key: key });
  configure({ keyring_file: key });
  expect((await reeve('reload')).stderr).toContain('looks like a gossip key');
  expect(log() + (await reeve('health -json')).stdout).not.toContain(key);
});

it.each([
  'checks:\n  app: { http: x, headers { X-Key: sesame } }\n tags: 1\n',
  'event_handlers: [notify sesame]\n tags: 1\n',
])('config check prints no excerpt of %j', async (text) => {
  const path = join(folderOfTest(), 'a.yaml');
  writeFileSync(path, text, { mode: 0o600 });
  const { code, stderr } = await run(['config', 'check', path]);
  expect([code, stderr.includes('a.yaml:'), stderr.includes('sesame')]).toEqual([1, true, false]);
});
