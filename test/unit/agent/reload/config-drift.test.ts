import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { loadConfig, peekConfig } from '../../../../src/agent/config/load.ts';
import { flagsForPaths, type GivenFlag } from '../../../../src/agent/config/read/flags.ts';
import { stampsOf } from '../../../../src/agent/config/read/stamps.ts';
import { ConfigDrift } from '../../../../src/agent/reload/config-drift.ts';
import { noteText } from '../../../../src/base/notes.ts';
import { folderOfTest } from '../../../support/folder.ts';

async function loaded(flags: readonly GivenFlag[] = [], env: Record<string, string> = {}) {
  const folder = folderOfTest();
  const write = async (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    // File times advance only once per kernel tick.
    await sleep(15);
  };
  await write('a.json', '{"tags": {"role": "a"}}');
  await write('z.json', '{"tags": {"role": "z"}}');
  let now = 0;
  const clock = { now: () => now, wall: () => Date.now() + now };
  const host = { ...systemHost, user: vi.fn(systemHost.user), group: vi.fn(systemHost.group) };
  const load = () => loadConfig([...flagsForPaths([folder]), ...flags], env, host);
  const peek = vi.fn(() => peekConfig([...flagsForPaths([folder]), ...flags], env, host));
  const drift = new ConfigDrift(await load(), { clock, paths: [folder], load, peek });
  const after = async (seconds: number) => {
    now += seconds * 1_000;
    await drift.refresh();
    return drift
      .problems()
      .map(({ text }) => text)
      .join();
  };
  return { folder, write, host, peek, drift, after };
}

it('reports an edit after a minute and until a reload, and parses it once', async () => {
  const { write, peek, drift, after } = await loaded();
  expect(await after(1)).toBe('');
  await write('b.json', '{"log_level": "debug"}');
  expect(await after(1)).toBe('');
  expect(await after(60)).toContain('was not reloaded (log_level)');
  expect(peek).toHaveBeenCalledOnce();
  (await drift.load()).onAccepted?.();
  expect(await after(1)).toBe('');
});

it('compares without looking up a user or a group', async () => {
  const { write, host, after } = await loaded();
  await write('b.json', '{"handlers": {"h": {"run": "true", "user": "a"}}, "rpc_socket_group": "b"}');
  expect(await after(61)).toContain('was not reloaded (handlers');
  expect([...host.user.mock.calls, ...host.group.mock.calls]).toEqual([]);
});

it('reports an old removal at the first request', async () => {
  const { folder, after } = await loaded();
  rmSync(join(folder, 'z.json'));
  expect(await after(61)).toContain('(tags)');
});

it('reports an invalid file at once, and ignores a file that changes no value', async () => {
  const { write, after } = await loaded();
  await write('b.json', '{');
  expect(await after(1)).toContain('is invalid');
  await write('b.json', '{}');
  expect(await after(61)).toBe('');
});

it('does not compare a source that is not a regular file', () => {
  expect(stampsOf({}, ['/dev/null'])).toBeUndefined();
});

it('names the overriding file only for a value that was edited', async () => {
  const { write, drift } = await loaded();
  const notes = async () =>
    (await drift.load()).notes.map(noteText).filter((note) => note.includes('overrides'));
  expect(await notes()).toEqual([]);
  await write('a.json', '{"tags": {"role": "b", "rack": "1"}}');
  expect(await notes()).toEqual([
    expect.stringMatching(/'tags.role' in \S+a.json:1 .* \S+z.json:1 overrides/),
  ]);
});

it.each([
  ['rpc-others', 'read', { rpc_others: 'use' }, { rpc_others: 'read' }],
  ['tag', 'dc=a', { tags: { dc: 'b' } }, { tags: { dc: 'a', rack: 'b' } }],
  ['replay', 'true', { replay_on_join: false }, { replay_on_join: true }],
])('warns once of an edit that the flag -%s overrides', async (name, value, overridden, same) => {
  const { write, drift } = await loaded([{ name, value }]);
  const reloadWith = async (values: object): Promise<readonly string[]> => {
    await write('b.json', JSON.stringify(values));
    const { notes, onAccepted } = await drift.load();
    onAccepted?.();
    return notes.map(noteText).filter((note) => note.includes('has no effect'));
  };
  expect(await reloadWith(overridden)).toEqual([expect.stringContaining(`flag -${name} overrides it`)]);
  expect(await reloadWith(overridden)).toEqual([]);
  expect(await reloadWith(same)).toEqual([]);
});

it('warns of an edit that a variable overrides, without the values', async () => {
  const { write, drift } = await loaded([], { REEVE_RPC_AUTH: 'secret1' });
  await write('b.json', '{"rpc_auth": "secret2"}');
  const notes = (await drift.load()).notes.map(noteText).join();
  expect(notes).toContain('variable REEVE_RPC_AUTH overrides it');
  expect(notes).not.toMatch(/secret\d/);
});

it('does not blame a later file for a value that the merge ignores', async () => {
  const { write, drift } = await loaded();
  await write('b.json', '{"replay_on_join": true}');
  await write('c.json', '{"replay_on_join": false}');
  expect((await drift.load()).notes.map(noteText).join()).not.toContain('overrides');
});

it('provides the configuration on disk, or the loaded one while that is invalid', async () => {
  const { write, drift, after } = await loaded();
  const { nodeName } = drift.onDisk;
  await write('b.json', '{"node_name": "renamed"}');
  await after(1);
  expect(drift.onDisk.nodeName).toBe('renamed');
  await write('b.json', '{');
  await after(1);
  expect(drift.onDisk.nodeName).toBe(nodeName);
  await write('b.json', JSON.stringify({ node_name: nodeName }));
  expect(await after(61)).toBe('');
});

it.each([true, false])(
  'lets a file override a flag only if the agent has saved it (%s)',
  async (isDefault) => {
    const { write, drift } = await loaded([{ name: 'rpc-others', value: 'read', isDefault }]);
    expect(drift.onDisk.rpcOthers).toBe('read');
    await write('b.json', '{"rpc_others": "none"}');
    const { rpcOthers, hasOthersFlag } = (await drift.load()).config;
    expect([rpcOthers, hasOthersFlag]).toEqual(isDefault ? ['none', undefined] : ['read', true]);
  },
);
