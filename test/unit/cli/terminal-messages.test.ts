import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runAgent } from '../../../src/agent/agent.ts';
import { SignalQueue } from '../../../src/agent/signals.ts';
import { fixable } from '../../../src/base/message.ts';
import { VERSION } from '../../../src/base/release.ts';
import { processHost } from '../../support/process-host.ts';
import { memoryWriter } from '../agent/fakes.ts';
import { startAgent } from '../handlers/lone-agent.ts';
import { run } from './fake-context.ts';

const screen = { interactive: true, showsErrors: true };
const SCRIPTS = [
  {},
  { screen: { interactive: true } },
  { screen, program: 'serf' },
  { screen, env: { TERM: 'dumb' } },
];

describe('an error with fixes', () => {
  const connect = () => Promise.reject(fixable('It is down.', "To start it, run 'up -x'.", 'Or wait.'));

  it('has each fix on its own line on a terminal', async () => {
    const stderr = 'Error: it is down.\n  To start it: up -x\n  Or wait.\n';
    expect(await run(['members'], { connect, screen: { showsErrors: true } })).toMatchObject({
      code: 1,
      stderr,
    });
  });

  it("gets no second 'Error' before Serf's", async () => {
    const client = {
      leave: () => Promise.reject(new Error('Authentication required')),
      call: async () => undefined,
    };
    expect((await run(['leave'], { client, screen })).stderr).toMatch(/^Error leaving: .*\n .*-rpc-auth/);
  });

  it.each(SCRIPTS)('is one line for %j', async (world) => {
    const stderr = "It is down. To start it, run 'up -x'. Or wait.\n";
    expect(await run(['members'], { connect, ...world })).toMatchObject({ code: 1, stderr });
  });
});

describe('event', () => {
  const client = { event: async () => {} };

  it('points to the results of the same agent on a terminal, without its key', async () => {
    const words = ['event', '-rpc-addr=a:1', '-rpc-auth=secret', '--', '-a b', 'v1'];
    expect((await run(words, { client, screen, env: { SUDO_USER: 'sre', USER: 'root' } })).stdout).toMatch(
      /^Sent .*\n.*: sudo reeve event -rpc-addr=a:1 -rpc-auth=KEY -results -- '-a b'\n$/,
    );
  });

  it('repeats npx in the suggested command', async () => {
    const env = { npm_command: 'exec' };
    expect((await run(['event', 'a'], { client, screen, env })).stdout).toContain(
      ': npx reeve event -results a',
    );
  });

  it("does not suggest sudo for another user's agent", async () => {
    const env = { SUDO_USER: 'sre', USER: 'app' };
    expect((await run(['event', 'a'], { client, screen, env })).stdout).toContain(': reeve event -results a');
  });

  it.each([...SCRIPTS, { screen: { showsErrors: true } }])("prints Serf's line for %j", async (world) => {
    expect((await run(['event', 'a'], { client, ...world })).stdout).toBe(
      `Event 'a' dispatched! Coalescing enabled: ${world.program === 'serf'}\n`,
    );
  });
});

it('health prints a single problem once on a terminal, and keeps commands whole', async () => {
  const next = "see 'reeve handlers log record'; run 'reeve handlers rerun \"a; b\"' and wait";
  const problems = [{ severity: 'warning', text: 'it failed', next }];
  const client = { call: async () => ({ status: 'warning', version: VERSION, problems }) };
  const narrow = { ...screen, size: () => ({ columns: 24, rows: 24 }) };
  expect((await run(['health'], { client, screen: narrow })).stdout).toBe(
    'WARNING: it failed\n  see:\n  reeve handlers log record\n  run\n  \'reeve handlers rerun "a; b"\'\n  and wait\n',
  );
  expect((await run(['health'], { client })).stdout).toBe(`WARNING: it failed\n\n- it failed\n  ${next}\n`);
});

it('status mentions encryption only without a key, and omits empty duties on a terminal', async () => {
  const plain = await startAgent({});
  expect((await plain.reeve('status')).stdout).toMatch(/Gossip: not encrypted.*Duties: none/s);
  const { connect } = await startAgent({ encrypt_key: Buffer.alloc(32).toString('base64') });
  expect((await run(['status'], { connect, screen })).stdout).toMatch(/^(?!.*(?:encrypt|Duties)).*Members/s);
});

it.each([true, false])(
  'a failed start names Serf only on the stream that no person reads (%s)',
  async (isOut) => {
    const { members } = await (await startAgent({})).json('members');
    const [out, err] = [memoryWriter(), memoryWriter()];
    const host = processHost({
      env: {},
      signals: () => new SignalQueue(),
      out,
      err,
      forPerson: { out: isOut, err: !isOut },
    });
    expect(await runAgent([{ name: 'bind', value: members[0].addr }], host)).toBe(1);
    expect([out, err].map(({ lines }) => lines.join().includes('Serf'))).toEqual([!isOut, isOut]);
    expect(err.lines.join()).toMatch(RegExp(`port ${members[0].port}.*second agent`, 's'));
  },
);

it('a start names a busy socket, and not the free RPC port', async () => {
  const socket = join(dirname((await startAgent({})).file), 'rpc.sock');
  const [out, err] = [memoryWriter(), memoryWriter()];
  const host = processHost({
    env: {},
    signals: () => new SignalQueue(),
    out,
    err,
    forPerson: { out: true, err: true },
  });
  const flags = { bind: '127.0.0.1:0', 'rpc-addr': '127.0.0.1:0', 'rpc-socket': socket };
  expect(
    await runAgent(
      Object.entries(flags).map(([name, value]) => ({ name, value })),
      host,
    ),
  ).toBe(1);
  expect(err.lines.join()).toContain(socket);
});

it.each([
  ['{ "handler": {} }', "did you mean 'handlers'"],
  ['{ "handlers": { "a": { "run": "true", "evnts": [] } } }', 'evnts'],
  ['{ "handlers": { "a": { "command": "true" } } }', "use 'run'"],
  ['{ "tags": {\n', 'not closed'],
])('a reload that refuses %j needs two lines on a terminal', async (text, reason) => {
  const { file, connect, reeve } = await startAgent({});
  writeFileSync(file, text);
  expect((await run(['reload'], { connect, screen })).stderr).toMatch(
    RegExp(`^Error: ${file} .*keeps.*\n  .*${reason}.*\n$`),
  );
  expect((await reeve('reload')).stderr).toContain('Error reloading: Error decoding');
});

it.each([
  ['tags -set web', /KEY=VALUE/],
  ['recipe hosts', /reeve recipe add/],
  ['join', /address, or a join token/],
  ['leave web2', /\n {2}To remove web2 .*: reeve force-leave web2\n/],
  ['event user:deploy', /prefix 'user:'/],
])("explains '%s' on a terminal", async (line, text) => {
  const { stdout, stderr } = await run(line.split(' '), { screen, client: { event: async () => {} } });
  expect(stdout + stderr).toMatch(text);
});

it("event -wait explains a name that starts with 'user:'", async () => {
  const { reeve } = await startAgent({});
  expect((await reeve('event -wait user:deploy')).stderr).toContain("Omit 'user:'");
});

it.each([
  ['rpc-addr', '203.0.113.9:1', /Error starting RPC listener: (?!.*second agent)/],
  ['tag', `a=${'x'.repeat(600)}`, /Error creating Serf: (?!.*transport)/],
])('does not blame a port if -%s prevents the start', async (name, value, text) => {
  const err = memoryWriter();
  const host = processHost({ env: {}, signals: () => new SignalQueue(), out: memoryWriter(), err });
  expect(
    await runAgent(
      [
        { name: 'bind', value: '127.0.0.1:0' },
        { name, value },
      ],
      host,
    ),
  ).toBe(1);
  expect(err.lines.join()).toMatch(text);
});
