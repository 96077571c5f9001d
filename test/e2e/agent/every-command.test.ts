import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { type COMMANDS, loadCommand } from '../../../src/cli/commands/index.ts';
import { connectToAgent } from '../../../src/cli/connect.ts';
import { main } from '../../../src/cli/main.ts';
import { type Daemon, startReeve, stopAll } from '../../support/agents.ts';
import { OWN_UID } from '../../support/machine.ts';
import { fakeContext } from '../../unit/cli/fake-context.ts';

// The address variables must take precedence over the record of an installed service.
vi.mock('../../../src/system/systemd/service-record.ts', async (original) => ({
  ...(await original<object>()),
  readServiceRecord: () => ({ rpcAddress: 'unix:/nonexistent/service.sock', rpcAuth: '' }),
}));

const IP = '127.173.2.1';
const RUN = '20261226-060102-k3x9qa';

/** The argument lists to test for each command. A leading ! marks a list that fails with --json on the test agent. */
const FORMS: Record<keyof typeof COMMANDS, readonly string[]> = {
  checks: [''],
  completion: ['!bash'],
  'config check': ['-node=a'],
  'config schema': ['!'],
  'config show': ['-node=a'],
  duty: ['list', '!move vip'],
  event: ['!e'],
  'force-leave': ['!gone'],
  handlers: ['list', 'wait', 'log true', '!rerun x', '!sync x', '!test x', '!approve x'],
  history: [''],
  health: [''],
  info: [''],
  init: ['!-config-dir=/dev/null/reeve'],
  'job cancel': [`!${RUN}`],
  'job list': [''],
  'job logs': [`!${RUN}`],
  'job resume': [`!${RUN}`],
  'job run': ['!x'],
  'job status': [`!${RUN}`],
  join: [IP],
  keygen: ['!'],
  keys: ['!-list'],
  leave: ['!'],
  maint: ['', 'on', 'off', 'shutdown'],
  members: [''],
  monitor: [''],
  query: ['-timeout=100ms q'],
  reachability: [''],
  'recipe add': ['!missing'],
  'recipe list': [''],
  'recipe remove': ['!missing'],
  'recipe show': ['hosts'],
  'recipe test': ['!missing'],
  reload: ['!'],
  render: ['-list'],
  restart: ['!'],
  rtt: ['a'],
  run: ['!'],
  'run-if-owner': ['!-wait=0 vip -- true'],
  sandbox: ['!'],
  services: [''],
  'services register': ['-name=api -port=80'],
  'services deregister': ['api'],
  setting: ['list', 'set k v', 'get k', 'delete k'],
  sim: ['-nodes=2'],
  status: [''],
  tags: ['!-set a=b'],
  token: ['!'],
  version: [''],
  why: ['a'],
};

const rows = await Promise.all(
  Object.entries(FORMS).flatMap(([name, forms]) =>
    forms.map(async (form) => ({
      name,
      args: form.replace('!', ''),
      fails: form.startsWith('!'),
      // `init` and the recipe commands work on a configuration directory, and need no agent.
      isClient:
        (await loadCommand(name))?.builder['rpc-addr']?.ifEmpty !== undefined &&
        !/^(?:init|recipe)/.test(name),
    })),
  ),
);

async function run(line: string, env: Record<string, string>) {
  const { context, outcome } = fakeContext({
    connect: (flags) => connectToAgent(flags['rpc-addr'], flags['rpc-auth'], { env, uid: OWN_UID }),
    ...(line.startsWith('monitor') && { interrupted: AbortSignal.timeout(1_000) }),
  });
  return { code: await main(line.trim().split(' '), { ...context, env }), ...outcome() };
}

let agent: Daemon;
beforeAll(async () => {
  agent = await startReeve({ name: 'a', ip: IP, args: ['-event-handler=true'] });
});
afterAll(stopAll);

it.each(rows)('$name --json $args prints JSON or nothing', async ({ name, args, fails }) => {
  const { code, stdout, stderr } = await run(`${name} --json ${args}`, { REEVE_RPC_ADDR: agent.rpcAddr });
  if (fails) expect(code).toBe(1);
  if (fails && stdout === '') return;
  for (const text of name === 'monitor' ? stdout.split('\n').slice(0, -1) : [stdout])
    expect(() => JSON.parse(text), stdout + stderr).not.toThrow();
});

it('handlers approve --json prints the name', async () => {
  const { context, outcome } = fakeContext({ client: { call: async () => ({}) as never } });
  await main(['handlers', 'approve', 'hosts', '--json'], context);
  expect(JSON.parse(outcome().stdout)).toEqual({ approved: 'hosts' });
});

describe.each(['REEVE_RPC_ADDR', 'SERF_RPC_ADDR'])('%s', (variable) => {
  it.each(rows.filter(({ isClient }) => isClient))(
    'selects the agent of $name $args',
    async ({ name, args }) => {
      const { stdout, stderr } = await run(`${name} ${args}`, { [variable]: `${IP}:1` });
      expect(stdout + stderr).toContain(`${IP}:1`);
    },
  );
});
