import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import type { runAgent } from '../../../../src/agent/agent.ts';
import { readAllSources } from '../../../../src/agent/config/read/all-sources.ts';
import { CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';
import { main } from '../../../../src/cli/main.ts';
import { encodeToken } from '../../../../src/setup/join/token.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { fakeContext, run } from '../fake-context.ts';

const agent = vi.hoisted(() => ({ runAgent: vi.fn<typeof runAgent>() }));
vi.mock('../../../../src/agent/agent.ts', () => agent);
// Test files share loaded modules: the command must not find an agent that another file loaded, nor another file this one.
beforeAll(() => void vi.resetModules());
afterAll(() => {
  vi.doUnmock('../../../../src/agent/agent.ts');
  vi.resetModules();
});

// Each run of the command adds listeners.
for (const emitter of [process, process.stdout, process.stderr]) emitter.setMaxListeners(30);

describe('run', () => {
  beforeEach(() => agent.runAgent.mockReset().mockResolvedValue(0));

  it('passes flags on as strings, and keeps files and directories in command-line order', async () => {
    await run([
      'run',
      '-config-file=b.json',
      '-config-dir',
      'conf.d',
      '-node=007',
      '-tag',
      'a=b=c',
      '-config-file=a.json',
      '-tag=d=',
      '-replay',
      '-retry-interval=5',
    ]);
    expect(agent.runAgent).toHaveBeenCalledWith(
      [
        { name: 'config-file', value: 'b.json' },
        { name: 'config-dir', value: 'conf.d' },
        { name: 'node', value: '007' },
        { name: 'tag', value: 'a=b=c' },
        { name: 'config-file', value: 'a.json' },
        { name: 'tag', value: 'd=' },
        { name: 'replay', value: 'true' },
        { name: 'retry-interval', value: '5' },
      ],
      expect.anything(),
    );
  });

  it.each([0, 1])("exits with the agent's code %d, and agent is its other name", async (code) => {
    agent.runAgent.mockResolvedValue(code);
    expect(await run(['agent'])).toMatchObject({ code, stderr: '' });
  });

  it.each([
    ['agent join 10.0.0.1', 'join'],
    ['run -node=a members', 'members'],
  ])("starts no agent for '%s', and names the command", async (line, name) => {
    expect(await run(line.split(' '))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`begin with 'reeve ${name}'`),
    });
    expect(agent.runAgent).not.toHaveBeenCalled();
  });

  it('names the flags that are ignored because of an argument before them', async () => {
    const { stderr } = await run(['run', '-node=a', 'oops', '-bind=127.0.0.1']);
    expect(stderr).toBe(
      '==> Warning: ignoring the first non-flag argument and everything after it: oops ...\n',
    );
    expect(agent.runAgent).toHaveBeenCalledWith([{ name: 'node', value: 'a' }], expect.anything());
  });

  it.each([
    ['-bogus', 'flag provided but not defined: -bogus\n'],
    ['-protocol=x', 'invalid value "x" for flag -protocol: parse error; give a whole number\n'],
    [
      '-replay=maybe',
      'invalid boolean value "maybe" for -replay: parse error; use =true, =false, or the flag alone\n',
    ],
    ['-nodee=x', 'flag provided but not defined: -nodee; did you mean -node?\n'],
  ])('%s is refused before anything starts', async (flag, stderr) => {
    expect(await run(['run', flag])).toMatchObject({ code: 1, stderr });
    expect(agent.runAgent).not.toHaveBeenCalled();
  });

  it('suggests a flag for each wrong one, and omits the help if only stderr is a terminal', async () => {
    expect(await run(['run', '-nodee=a', '-bnd=b'], { screen: { showsErrors: true } })).toMatchObject({
      code: 1,
      stdout: '',
      stderr:
        'flags provided but not defined: -nodee, bnd; did you mean -node, -bind?\n  For examples and options: reeve run --help\n',
    });
  });
});

describe("a join token's saved configuration", () => {
  async function start(folder: string, env = {}, ...flags: string[]) {
    agent.runAgent.mockReset().mockResolvedValue(0);
    const { context, outcome } = fakeContext();
    await main(['run', `-state-dir=${folder}`, ...flags], { ...context, env });
    const { stderr } = outcome();
    const { files, merge } = await readAllSources(CONFIG_TABLE, agent.runAgent.mock.calls[0][0], {});
    return { stderr, ...merge(files).merged.values };
  }

  it('keeps the label for later starts and for earlier releases', async () => {
    const folder = folderOfTest();
    const addresses = [{ ip: '127.0.0.1', port: 7946 }];
    const token = encodeToken({ key: new Uint8Array(32), label: 'shop', addresses });
    const saved = { keyring_file: `${folder}/keyring.json`, label: 'shop' };
    expect(await start(folder, { REEVE_JOIN_TOKEN: token })).toMatchObject(saved);
    expect(await start(folder)).toMatchObject({ ...saved, stderr: '' });
    expect(JSON.parse(readFileSync(`${folder}/token-config.json`, 'utf8'))).toEqual({ label: 'shop' });
  });

  const tokenOf = (byte: number, label: string) =>
    encodeToken({ key: new Uint8Array(32).fill(byte), label, addresses: [{ ip: '127.0.0.1', port: 7950 }] });

  it("comes from a token's file, goes to the last -state-dir, and adds the token's members as seeds", async () => {
    const folder = folderOfTest();
    writeFileSync(`${folder}/token`, `${tokenOf(1, 'shop')}\n`);
    const env = { REEVE_JOIN_TOKEN: '', REEVE_JOIN_TOKEN_FILE: `${folder}/token` };
    for (const _ of ['first start', 'restart'])
      expect(await start(folder, env, `-state-dir=${folder}/new`, '-retry-join=own')).toMatchObject({
        keyring_file: `${folder}/new/keyring.json`,
        retry_join: ['own', '127.0.0.1:7950'],
        stderr: '',
      });
  });

  it('wins over another token, with a warning, until the keyring is deleted', async () => {
    const folder = folderOfTest();
    const keyring = `${folder}/keyring.json`;
    const savedByte = () => Buffer.from(JSON.parse(readFileSync(keyring, 'utf8'))[0], 'base64')[0];
    await start(folder, { REEVE_JOIN_TOKEN: tokenOf(1, 'old') });
    const env = { REEVE_JOIN_TOKEN: tokenOf(2, 'new') };
    expect([await start(folder, env), savedByte()]).toMatchObject([
      { label: 'old', stderr: expect.stringContaining(keyring) },
      1,
    ]);
    rmSync(keyring);
    expect([await start(folder, env), savedByte()]).toMatchObject([{ label: 'new', stderr: '' }, 2]);
    rmSync(`${folder}/token-config.json`);
    expect(await start(folder, env)).toMatchObject({ label: 'new', keyring_file: keyring });
  });

  it.each([
    ['REEVE_JOIN_TOKEN', false, /TOKEN,.*-state-dir/],
    ['REEVE_JOIN_TOKEN_FILE', true, /TOKEN_FILE,/],
  ])('stops the start if %s is unusable, and does not print the token', async (name, hasState, text) => {
    const { context, outcome } = fakeContext();
    const flags = hasState ? [`-state-dir=${folderOfTest()}`] : [];
    expect(await main(['run', ...flags], { ...context, env: { [name]: tokenOf(1, '') } })).toBe(1);
    expect(outcome().stderr).toMatch(text);
    expect(outcome().stderr).not.toContain(tokenOf(1, ''));
  });

  it('stops the start if it is damaged, because the label would be lost', async () => {
    const folder = folderOfTest();
    writeFileSync(`${folder}/token-config.json`, '{"label":');
    const { code, stderr } = await run(['run', `-state-dir=${folder}`]);
    expect([code, stderr]).toEqual([1, expect.stringContaining('token-config.json')]);
  });

  it('sets only the label, which the configuration overrides', async () => {
    const folder = folderOfTest();
    const saved = { label: 'shop', keyring_file: '/other', event_handlers: ['id'], unknown: 1, tags: 3 };
    writeFileSync(`${folder}/token-config.json`, JSON.stringify(saved));
    const { stderr, ...values } = await start(folder);
    expect(values).toMatchObject({
      label: 'shop',
      keyring_file: `${folder}/keyring.json`,
      event_handlers: [],
    });
    for (const key of ['keyring_file', 'event_handlers', 'unknown', 'tags'])
      expect(stderr).toContain(`ignoring '${key}'`);
    const own = { label: 'own', keyring_file: '/own' };
    writeFileSync(`${folder}/own.json`, JSON.stringify(own));
    expect(await start(folder, {}, `-config-file=${folder}/own.json`)).toMatchObject(own);
  });
});
