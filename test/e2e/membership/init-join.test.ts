import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { decodeToken, encodeToken } from '../../../src/setup/join/token.ts';
import { kill, reeveCli, spawnReeve } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

/** `init`, `token` and `join TOKEN` with real agents, on directories that no systemd unit uses. */

const NET = '127.171.0';

async function reeve(words: readonly string[], input = '') {
  const { code, stdout, stderr } = await reeveCli(words, { input });
  return { isOk: code === 0, text: stdout + stderr };
}

async function startAgent(directory: string, number: number, ...flags: readonly string[]) {
  mkdirSync(directory, { recursive: true });
  const own = [
    `-node=n${number}`,
    `-bind=${NET}.${number}`,
    '-rpc-addr=none',
    `-state-dir=${directory}.state`,
  ];
  const child = spawnReeve(['run', `-config-dir=${directory}`, ...own, ...flags]);
  onTestFinished(() => kill(child));
  await until(() => child.output().includes('agent running'), { context: child.output });
  const path = `${directory}.state/rpc.sock`;
  const client = await RpcClient.connect({ address: { path } });
  onTestFinished(() => client.close());
  const token = async () => (await reeve(['token', '-q', `-rpc-addr=unix:${path}`])).text.trim();
  return { client, token, log: child.output, kill: () => child.kill('SIGKILL') };
}

const refusal = (text: string) => ({ isOk: false, text: expect.stringContaining(text) });

it('init and join form an encrypted cluster, and reject every token that does not fit it', async () => {
  const folder = folderOfTest();
  const [a, b, c] = [join(folder, 'a'), join(folder, 'b'), join(folder, 'c')];
  const twice = await Promise.all([1, 2].map(() => reeve(['init', '-config-dir', a])));
  for (const { text } of twice) expect(text).toContain(`run -config-dir=${a}`);
  expect(twice.filter(({ text }) => text.includes('Wrote'))).toHaveLength(1);
  expect(statSync(join(a, 'keyring')).mode & 0o777).toBe(0o600);
  const first = await startAgent(a, 1, '-label=shop');
  const token = await first.token();
  const repeated = await reeve(['init', '-config-dir', a]);
  expect(repeated.text).toContain(`join ${NET}.1\n`);
  expect(repeated.text).not.toContain('reeve1-');

  const silent = createServer().listen(0, `${NET}.8`);
  onTestFinished(() => void silent.close());
  await until(() => silent.listening);
  const content = decodeToken(token);
  const dead = { ip: `${NET}.8`, port: (silent.address() as AddressInfo).port };
  const joinWith = (directory: string, change: object) =>
    reeve(
      ['join', '-tag', 'role=web', '-config-dir', directory, '-'],
      `${encodeToken({ ...content, ...change })}\r\n`,
    );
  expect(await joinWith(b, { label: 'other' })).toEqual(refusal('label differs'));
  expect(await joinWith(b, { addresses: [{ ip: `${NET}.9`, port: 7946 }] })).toEqual(
    refusal('connection refused'),
  );
  expect(existsSync(b)).toBe(false);
  expect(await joinWith(b, { addresses: [dead, ...content.addresses] })).toMatchObject({ isOk: true });
  expect(await first.client.members()).toHaveLength(1);

  const second = await startAgent(b, 2);
  await until(async () => (await first.client.members()).some(({ tags }) => tags.get('role') === 'web'), {
    failFast: true,
  });
  await until(async () => (await second.client.members()).length === 2, { failFast: true });
  const key = (await reeve(['keygen'])).text.trim();
  for (const step of ['install', 'use']) {
    const result = await reeve(['keys', `-${step}=${key}`, `-rpc-addr=unix:${a}.state/rpc.sock`]);
    expect(result).toMatchObject({ isOk: true });
  }
  expect(await joinWith(c, {})).toEqual(refusal("rejected the token's key"));
  const rotated = await second.token();
  const again = await reeve(['join', rotated, '-config-dir', b]);
  expect(again.text).toMatch(/already up to date.*Joined the cluster/s);

  await reeve(['init', '-config-dir', c]);
  const own = readFileSync(join(c, 'keyring'), 'utf8');
  expect(await reeve(['join', '-config-dir', c, rotated])).toEqual(refusal('different gossip key'));
  expect(readFileSync(join(c, 'keyring'), 'utf8')).toBe(own);

  await expect(first.client.join([token])).rejects.toThrow('join token');
  expect(first.log() + second.log()).not.toContain('reeve1-');
});

it('a host that joined with -ephemeral and was killed causes no problem and blocks no key removal', async () => {
  const folder = folderOfTest();
  const [a, b] = [join(folder, 'a'), join(folder, 'b')];
  const ask = (...words: string[]) => reeve([...words, `-rpc-addr=unix:${a}.state/rpc.sock`]);
  await reeve(['init', '-config-dir', a]);
  const first = await startAgent(a, 21, '-profile=local');
  await reeve(['join', '-ephemeral', '-tag', 'role=web', '-config-dir', b, await first.token()]);
  const spot = await startAgent(b, 22, '-profile=local');
  const statusOfSpot = async () =>
    (await first.client.members()).find(({ tags }) => tags.has('reeve.ephemeral'))?.status;
  await until(async () => (await statusOfSpot()) === 'alive', { failFast: true });
  spot.kill();
  expect(await ask('tags', '-set', 'reeve.ephemeral=1')).toEqual(refusal('cannot be set manually'));
  writeFileSync(
    join(b, 'duty.json'),
    JSON.stringify({ node_name: 'n22', duties: { cron: { run: 'true', voters: ['n22'] } } }),
  );
  expect((await reeve(['config', 'check', '-config-dir', b])).text).toContain('is a voter');
  await until(async () => (await statusOfSpot()) === 'failed', { failFast: true });
  const key = Buffer.alloc(32, 1).toString('base64');
  for (const step of ['install', 'remove'])
    expect(await ask('keys', `-${step}=${key}`)).toMatchObject({ isOk: true });
  const { problems } = JSON.parse((await ask('status', '-json')).text);
  expect(problems).toEqual([]);
});

it('init refuses on a member of a cluster without a key, whose unsigned job causes a warning', async () => {
  const folder = folderOfTest();
  const [a, b] = [join(folder, 'a'), join(folder, 'b')];
  mkdirSync(a);
  writeFileSync(join(a, 'jobs.json'), '{ "jobs": { "deploy": { "run": "id", "signers": "none" } } }');
  const first = await startAgent(a, 11);
  await until(() => /without a gossip key.*unsigned jobs \(deploy\)/.test(first.log()), {
    context: first.log,
  });
  const second = await startAgent(b, 12, `-join=${NET}.11`);
  await until(async () => (await second.client.members()).length === 2, { failFast: true });
  await until(() => existsSync(`${b}.state/peers.json`));
  const running = await reeve(['init', '-config-dir', b]);
  expect(running).toEqual(refusal('encryption.md'));
  expect(running).toEqual(refusal("first, run 'reeve leave'"));
  expect(existsSync(join(b, 'keyring'))).toBe(false);

  const stopped = join(folder, 'stopped');
  mkdirSync(stopped);
  for (const config of [{ retry_join: [`${NET}.11`] }, { state_dir: `${b}.state`, node_name: 'n12' }]) {
    writeFileSync(join(stopped, 'site.json'), JSON.stringify(config));
    expect(await reeve(['init', '-config-dir', stopped])).toEqual(refusal('encryption.md'));
  }
});
