import { chmodSync, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { flagsForPaths } from '../../../../src/agent/config/read/flags.ts';
import { CONFIG_COPY_FILE } from '../../../../src/agent/reload/config-copy.ts';
import { loadAtStart } from '../../../../src/agent/start/configuration.ts';
import { noteText } from '../../../../src/base/notes.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { needs } from '../../../support/machine.ts';
import { testStores } from '../../../support/platform.ts';
import { until } from '../../../support/until.ts';

const TYPO = '{"tags": {"role": "db"}\n "log_level": "info"}';

/** A service that has started in the boot `first`, with a tag in one file and a secret in another. */
async function service(options: object = {}) {
  const [etc, state] = ['etc', 'state'].map((name) => join(folderOfTest(), name));
  for (const path of [etc, state]) mkdirSync(path, { mode: 0o700 });
  const write = async (name: string, text: string) => {
    writeFileSync(join(etc, name), text, { mode: 0o600 });
    // File times advance only once per kernel tick.
    await sleep(15);
  };
  await write('a.json', '{"tags": {"role": "web"}}');
  await write('rpc.json', '{"rpc_auth": "secret"}');
  const flags = [...flagsForPaths([etc]), { name: 'state-dir', value: state }];
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const start = async (bootId: string, more: object = {}) => {
    const started = await loadAtStart(flags, { env: {}, host: systemHost, manager: {}, ...more }, bootId);
    const stores = testStores(state);
    const copy = started.keepCopy(stores, ended.signal);
    const flushed = async (work?: Promise<void>) => {
      await work;
      await stores.flush(20_000);
    };
    await flushed(copy?.update());
    return {
      ...started,
      role: started.config.tags.get('role'),
      update: () => flushed(copy?.update()),
      stop: () => flushed(copy?.stop()),
      problems: () => started.drift.problems().map(({ text }) => text),
    };
  };
  const copyPath = join(state, CONFIG_COPY_FILE);
  return { etc, copyPath, write, start, agent: await start('first', options) };
}

it.each([
  ['a syntax error', 'a.json', TYPO],
  ['a new file', 'new.json', '{"log_levle": "info"}'],
  ['an unknown user', 'new.json', '{"handlers": {"h": {"run": "true", "user": "no-such-user"}}}'],
  ['an error that only a start finds', 'new.json', '{"encrypt_key": "c2hvcnQ="}'],
])('boots with all loaded files after %s, and warns', async (_, name, text) => {
  const { etc, copyPath, write, start, agent } = await service();
  rmSync(join(etc, 'rpc.json'));
  await write(name, text);
  await agent.stop();
  expect(statSync(copyPath).mode & 0o777).toBe(0o600);
  for (const boot of ['second', 'third']) {
    const next = await start(boot);
    expect([next.role, next.config.rpcAuth]).toEqual(['web', 'secret']);
    expect(next.notes.map(noteText).join()).toContain('starts with the one that it last loaded');
    expect(next.problems()).toEqual([expect.stringContaining('configuration on disk is invalid')]);
    await next.stop();
  }
});

it('names the position of the typo, and deletes the copy at a successful reload', async () => {
  const { etc, copyPath, write, start, agent } = await service();
  await write('a.json', TYPO);
  await agent.stop();
  const next = await start('second');
  expect(next.problems()).toEqual([expect.stringContaining(`invalid at ${etc}/a.json:2:2,`)]);
  await write('a.json', '{}');
  (await next.drift.load()).onAccepted?.();
  await next.update();
  expect([next.problems(), existsSync(copyPath)]).toEqual([[], false]);
});

it('saves nothing while the files are valid, and deletes the copy at a valid start', async () => {
  const { copyPath, write, start, agent } = await service();
  await write('a.json', '{"tags": {"role": "db"}}');
  await agent.stop();
  expect(existsSync(copyPath)).toBe(false);
  await write('a.json', TYPO);
  await agent.stop();
  await write('a.json', '{"tags": {"role": "db"}}');
  expect([(await start('second')).role, existsSync(copyPath)]).toEqual(['db', false]);
});

it('saves the copy within a minute, for a crash in the same boot', async () => {
  const timers = holdTimers(60_000);
  const { copyPath, write, start } = await service();
  await write('a.json', TYPO);
  await timers.expire();
  await until('the copy', () => existsSync(copyPath));
  expect((await start('first')).role).toBe('web');
});

it.each([
  ['after a stop in the same boot', 'first', {}],
  ['for reeve restart', 'second', { processes: { predecessor: {} } }],
  ['outside a service', 'second', { manager: undefined }],
  ['under the name serf', 'second', { isSerf: true }],
])('fails to start %s', async (_, boot, more) => {
  const { write, start, agent } = await service();
  await write('a.json', TYPO);
  await agent.stop();
  await expect(start(boot, more)).rejects.toThrow('a.json');
});

it.each(['a.json', 'rpc.json', 'new.json'])('fails to start after a further edit of %s', async (name) => {
  const { write, start, agent } = await service();
  await write('a.json', TYPO);
  await agent.stop();
  await write(name, '{ ');
  await expect(start('second')).rejects.toThrow('a.json');
});

it('reports the typo if the copy is damaged', async () => {
  const { copyPath, write, start, agent } = await service();
  await write('a.json', TYPO);
  await agent.stop();
  writeFileSync(copyPath, '{"files": [');
  await expect(start('second')).rejects.toThrow('a.json');
});

it('ignores a copy that other users can write', needs('root'), async () => {
  const { copyPath, write, start, agent } = await service();
  await write('a.json', TYPO);
  await agent.stop();
  chmodSync(copyPath, 0o666);
  await expect(start('second')).rejects.toThrow('a.json');
});

it.each([{ manager: undefined }, { isSerf: true }])('saves no copy with %j', async (options) => {
  const { copyPath, write, agent } = await service(options);
  await write('a.json', TYPO);
  await agent.stop();
  expect(existsSync(copyPath)).toBe(false);
});
