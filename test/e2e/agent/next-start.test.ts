import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const KEY = Buffer.alloc(32, 1).toString('base64');
const OTHER_KEY = Buffer.alloc(32, 2).toString('base64');

async function start(name: string, number: number, key: string, config = {}) {
  const folder = join(folderOfTest(), name);
  mkdirSync(folder, { mode: 0o700 });
  const keyring = join(folder, 'keyring');
  const write = (file: string, value: object) =>
    writeFileSync(join(folder, file), JSON.stringify(value), { mode: 0o600 });
  const read = (file: string) => JSON.parse(readFileSync(join(folder, file), 'utf8'));
  write('keyring', [key]);
  write('agent.json', config);
  const args = [LAN, `-config-dir=${folder}`, `-state-dir=${folder}/state`, `-keyring-file=${keyring}`];
  return { ...(await startReeve({ name, ip: `127.138.72.${number}`, args })), keyring, write, read };
}

it('reports a replaced keyring file, and refuses a reboot job until the file is restored', async () => {
  const web = await start('web', 1, KEY, { jobs: { reboot: { run: 'exit 99', reboot: true } } });
  const reboot = ['job', 'run', 'reboot'];
  web.write('keyring', [OTHER_KEY]);
  for (const command of [['reload'], ['health'], reboot]) {
    const { stdout, stderr } = await web.cli(command);
    expect(stdout + stderr).toMatch(/no longer has the primary key.*reeve keys -save/s);
  }
  await web.cli(['keys', '-save']);
  expect(await web.cli(reboot)).toMatchObject({ code: 0 });

  rmSync(web.keyring);
  const { stdout } = await web.cli(['keys', '-rotate', '-stdin', '-json'], { input: KEY });
  expect([JSON.parse(stdout), web.read('keyring')]).toEqual([{ changed: true }, [KEY]]);
});

it('saves tags, but refuses to delete a tag that another file would restore', async () => {
  const web = await start('web', 2, KEY, { tags: { rack: '7' } });
  expect(await web.cli(['tags', '-save', '-set', 'role=web'])).toMatchObject({ code: 0 });
  expect(web.read('cluster.json')).toEqual({ tags: { role: 'web' } });
  expect((await web.cli(['tags', '-save', '-delete', 'rack'])).stderr).toContain('would restore the tag');
  expect((await web.members()).get('web')?.tags).toMatchObject({ role: 'web', rack: '7' });
});

it('discards the old members when it restarts with a different key and join address', async () => {
  const [old, next] = await Promise.all([start('old', 3, KEY), start('next', 4, OTHER_KEY)]);
  const mover = await start('mover', 5, KEY, { retry_join: [old.ip] });
  await until(
    'a saved roster',
    () =>
      existsSync(join(mover.keyring, '../state/peers.json')) &&
      mover.read('state/peers.json').roster?.members.length > 0,
    20_000,
  );
  mover.write('keyring', [OTHER_KEY]);
  mover.write('agent.json', { retry_join: [next.ip] });
  expect(await mover.cli(['restart'])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('no longer has the primary key'),
  });
  await waitForMember(next, 'mover', 'alive');
  await waitForMember(mover, 'next', 'alive');
  for (const agent of [next, mover])
    expect([...(await agent.members()).keys()].sort()).toEqual(['mover', 'next']);
});

it.each([
  ['encrypt_key', 'agent.json', '{}'],
  ['keyring_file', 'agent.json', '{}'],
  ['encrypt_key_file', 'key', OTHER_KEY],
  ['keyring_file', 'keyring', `["${OTHER_KEY}"]`],
])('refuses a restart while %s is lost by an edit of %s', async (setting, file, content) => {
  const peer = await start('peer', 6, KEY);
  const folder = folderOfTest();
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text, { mode: 0o600 });
  const sources = { encrypt_key: KEY, encrypt_key_file: `${folder}/key`, keyring_file: `${folder}/keyring` };
  const restore = (): void => {
    write('key', KEY);
    write('keyring', `["${KEY}"]`);
    write('agent.json', JSON.stringify({ [setting]: sources[setting] }));
  };
  restore();
  const web = await startReeve({
    name: 'web',
    ip: '127.138.72.7',
    args: [LAN, `-config-dir=${folder}`, `-join=${peer.ip}`],
  });
  write(file, content);
  const warning = /lock this host out/;
  await expect.poll(async () => (await web.cli(['health'])).stdout).toMatch(warning);
  expect(await web.cli(['restart'])).toMatchObject({ code: 1, stderr: expect.stringMatching(warning) });
  expect(await web.cli(['reload'])).toMatchObject({
    stdout: expect.not.stringContaining('restart'),
    stderr: expect.stringMatching(warning),
  });
  expect((await web.cli(['health'])).stdout).not.toContain('reeve restart');
  restore();
  expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
  expect((await web.members()).get('peer')?.status).toBe('alive');
  await Promise.all([web.cli(['leave']), peer.cli(['leave'])]);
});
