import { createSocket } from 'node:dgram';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { refusePastedKey } from '../../../src/agent/config/validate/values.ts';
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

it('keeps the arguments of event_handlers out of the names of metrics', async () => {
  let metrics = '';
  const collector = createSocket('udp4', (packet) => {
    metrics += packet;
  });
  onTestFinished(() => void collector.close());
  await new Promise<void>((resolve) => collector.bind(0, '127.0.0.1', resolve));
  const { reeve } = await startAgent({
    statsd_addr: `127.0.0.1:${collector.address().port}`,
    event_handlers: ['user:deploy=TOKEN=sesame /bin/true sesame'],
  });
  await reeve('event -wait deploy');
  await until(() => metrics.includes('agent.invoke.'));
  expect(metrics).toContain('agent.invoke./bin/true:');
});

it('does not take the path of a missing keyring file for a key', () => {
  expect(() => refusePastedKey('keyring_file', '/etc/gossipkeyringofthisclusters')).not.toThrow();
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
