import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text.ts';
import {
  AGENT,
  type Daemon,
  reeveCli,
  reeveCommand,
  startProgram,
  startReeve,
  stopAll,
} from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

let lb: Daemon;
let web: Daemon;
const start = (name: string, host: number, env: string) =>
  startReeve({ name, ip: `127.173.1.${host}`, args: [`-tag=env=${env}`, '-event-handler=query:q=echo ran'] });
const piped = (line: string) => reeveCli(line.split(' '), { env: { REEVE_RPC_ADDR: lb.rpcAddr } });

function typed(line: string, program = reeveCommand()) {
  const child = startProgram(
    ['script', '-qec', `exec ${program.map(shellWord).join(' ')} ${line}`, '/dev/null'],
    {
      stdio: 'pipe',
      env: { REEVE_RPC_ADDR: lb.rpcAddr, NO_COLOR: '1' },
    },
  );
  return { child, code: once(child, 'close').then(([code]) => code) };
}

beforeAll(async () => {
  [lb, web] = await Promise.all([start('lb', 1, 'prod'), start('web1', 2, 'preprod')]);
  await piped('services register -name=api -port=80');
});
afterAll(stopAll);

it('join reports that it reached only itself, and takes flags after the address', async () => {
  const itself = { code: 0, stderr: expect.stringContaining('reached only itself, on port 7946') };
  expect(await piped(`join ${lb.ip}`)).toMatchObject(itself);
  expect(await piped(`join ${lb.ip} --rpc-addr ${web.rpcAddr}`)).toMatchObject({ code: 0, stderr: '' });
  await until(async () => (await lb.members()).size === 2);
  expect(await piped(`join ${lb.ip}:7946`)).toMatchObject(itself);
  expect(await piped(`join ${lb.ip} ${web.ip}`)).toMatchObject({ code: 0, stderr: '' });
});

it.each([
  ['without a key', 3, []],
  ['with a key', 4, [`-encrypt=${Buffer.alloc(32, 1).toString('base64')}`]],
])('join to an HTTP port names the gossip port, %s', async (_, host, args) => {
  const ip = `127.173.1.${host}`;
  const agent = await startReeve({ name: 'new', ip, args: [...args, `-http-addr=${ip}:7380`] });
  const { code, stdout, stderr } = await agent.cli(['join', `${ip}:7380`]);
  expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('use the gossip port (7946')]);
});

describe('through pipes', () => {
  // A maintenance that an earlier test has started would cause a note about its replacement.
  beforeEach(() => piped('maint off'));

  it.each([
    ['query q -node=web1', 'query -node=web1 q', 'query -- q -node=web1', "from 'lb': ran"],
    ['query q web1', 'query -node=web1 q', 'query -- q web1', "from 'lb': ran"],
    ['event e -rpc-auth=secret', 'event -rpc-auth=KEY e', 'event -- e -rpc-auth=KEY', 'dispatched'],
    ['event e -node=web1', 'query -node=web1 e', 'event -- e -node=web1', 'dispatched'],
    ['query q env=prod', "'-tag=env=^prod$' q", 'query -- q env=prod', "from 'web1': ran"],
    ['maint on web1', 'maint on -node=web1', 'maint on -- web1', 'lb is in maintenance'],
    ['maint on api', 'maint on -service=api', 'maint on -- api', 'lb is in maintenance'],
  ])('%s warns and runs immediately', async (line, meant, literal, result) => {
    const { code, stdout, stderr } = await piped(line);
    expect(stderr.trimEnd().split('\n')).toEqual([
      expect.stringMatching(/^Warning: .* acts on .*lb/),
      expect.stringContaining(meant),
      expect.stringContaining(literal),
    ]);
    expect([code, stdout]).toEqual([0, expect.stringContaining(result)]);
  });

  it("warns about a member's name as the name of a query, which no handler takes", async () => {
    const { code, stderr } = await piped('query -timeout=100ms web1 q');
    expect([code, stderr]).toEqual([4, expect.stringMatching(/^Warning: .*\n.*-node=web1 q\n.*-- web1 q\n/)]);
  });

  it('refuses a query whose tag filter matches a part of a value', async () => {
    const { code, stdout, stderr } = await piped('query -tag env=prod q');
    expect([code, stdout]).toEqual([1, '']);
    for (const form of ['^prod$', '.*prod.*']) expect(stderr).toContain(`query '-tag=env=${form}' q`);
  });

  it.each([
    'query -- q -node=web1',
    'query -tag env=.*prod.* q',
    'query -node=lb -tag env=prod q',
    'event e -x',
    'event e web1',
    'maint on -- web1',
    'maint on lb',
    'maint on slower than web1',
    'rtt lb --json',
  ])('%s does not warn', async (line) => {
    expect(await piped(line)).toMatchObject({ code: 0, stderr: '' });
  });
});

describe('on a terminal', needs({ program: 'script' }), () => {
  it('Ctrl-C cancels the command', async () => {
    await piped('maint off');
    const { child, code } = typed('maint on web1');
    await until(() => child.output().includes('Ctrl-C'));
    child.stdin?.write('\x03');
    expect(await code).toBe(130);
    expect((await piped('maint')).stdout).toBe('lb is in service\n');
  });

  it("an event whose payload is a member's name gets no countdown", async () => {
    const { child, code } = typed('event e web1');
    expect([await code, child.output()]).toEqual([0, expect.stringContaining('query -node=web1 e')]);
    expect(child.output()).not.toContain('Ctrl-C');
  });

  it('the command runs after the countdown', async () => {
    const startedAt = performance.now();
    const { child, code } = typed('query q -node=web1');
    expect(await code).toBe(0);
    expect(performance.now() - startedAt).toBeGreaterThan(9_900);
    expect(child.output()).toMatch(/Warning.*1\.\.\..*ran/s);
  });

  it('a flag that selects no hosts causes only the warning', async () => {
    const { child, code } = typed('query q --json');
    expect(await code).toBe(0);
    expect(child.output()).toContain('Warning');
    expect(child.output()).not.toContain('Ctrl-C');
  });

  it.each([
    ['event e -rpc-addr=x', 0],
    ['maint on web1', 0],
    ['rtt lb --json', 1],
  ])('serf %s prints no warning and exits with %i', async (line, expected) => {
    const serf = join(folderOfTest(), 'serf');
    symlinkSync(AGENT, serf);
    const { child, code } = typed(line, [process.execPath, serf]);
    expect(await code).toBe(expected);
    expect(child.output()).not.toMatch(/Warning|Ctrl-C/);
  });
});

it("calls itself reeve in a terminal's log", needs({ program: 'script' }), async () => {
  const { child, code } = typed('run -node=alone -bind=127.173.1.9 -rpc-addr=127.173.1.9:7373');
  await until(() => child.output().includes('agent starting'), { context: child.output });
  child.stdin?.write('\x03');
  await code;
  expect(child.output()).not.toContain('Serf agent');
});
