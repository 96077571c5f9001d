import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runAgent } from '../../../src/agent/agent.ts';
import { SignalQueue } from '../../../src/agent/signals.ts';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import type { RpcAddress } from '../../../src/servers/rpc/protocol.ts';
import { folderOfTest } from '../../support/folder.ts';
import { givenFlags } from '../../support/given-flags.ts';
import { processHost } from '../../support/process-host.ts';
import { until } from '../../support/until.ts';

/** What operators can see and do about handlers, through a running agent. */

const IP = '127.111.1.1';
const TCP = { host: IP, port: 7373 };

let directory = '';
let signals = new SignalQueue();
let ended: Promise<number> = Promise.resolve(0);
let lines: string[] = [];
const clients: RpcClient[] = [];

beforeEach(() => {
  directory = folderOfTest();
});
afterEach(async () => {
  for (const client of clients.splice(0)) await client.close();
  signals.push('SIGTERM');
  await ended;
});

const socket = (): RpcAddress => {
  const state = join(directory, 'state');
  return { path: join(state, readdirSync(state).find((name) => name.endsWith('.sock')) ?? 'none') };
};

async function connect(address: RpcAddress, authKey = ''): Promise<RpcClient> {
  const client = await RpcClient.connect({ address, authKey });
  clients.push(client);
  return client;
}

function configure(config: object): void {
  writeFileSync(join(directory, 'config.json'), JSON.stringify(config));
}

/** Starts an agent and waits until it answers. */
async function start(config: object): Promise<RpcClient> {
  configure(config);
  signals = new SignalQueue();
  const line = (text: string): boolean => lines.push(text) > 0;
  const out = { line, flush: () => Promise.resolve() };
  const words = [
    '-node=n',
    `-bind=${IP}`,
    `-rpc-addr=${IP}:7373`,
    '-profile=local',
    `-state-dir=${join(directory, 'state')}`,
    `-config-file=${join(directory, 'config.json')}`,
  ];
  const own = signals;
  lines = [];
  ended = runAgent(
    givenFlags(words),
    processHost({ env: { XDG_RUNTIME_DIR: directory }, out, signals: () => own }),
  );
  const key = (config as { readonly rpc_auth?: string }).rpc_auth ?? '';
  await until(() => lines.some((text) => text.includes('Log data will now stream')), {
    context: () => lines.join('\n'),
  });
  return await connect(socket(), key);
}

const HANDLERS = {
  echo: { run: 'cat; echo "got $SERF_EVENT"', events: ['user'] },
  view: { kind: 'state', run: `cat > DIR/view`, guards: { min_members: 2 } },
};
const handlersIn = (folder: string): object =>
  JSON.parse(JSON.stringify(HANDLERS).replaceAll('DIR', folder)) as object;

describe('handlers of a running agent', () => {
  it('are listed, tried, run again and approved over its socket', async () => {
    const client = await start({ handlers: handlersIn(directory), event_handlers: ['member-join=true'] });
    await client.event('deploy', Buffer.from('v7'), false);
    await until(
      'the run',
      async () => (await client.call('handler-log', { name: 'echo', limit: 0 }))[0]?.state === 'ok',
      { failFast: true },
    );
    await until('the hold', async () => (await client.call('handlers'))[2]?.state === 'held', {
      failFast: true,
    });
    const list = await client.call('handlers');
    expect(list.map(({ name, kind }) => [name, kind])).toEqual([
      ['member-join=true', 'script'],
      ['echo', 'classic'],
      ['view', 'state'],
    ]);
    expect(list[2]).toMatchObject({ state: 'held', holds: [expect.stringContaining('min_members')] });
    expect(await client.call('handler-rerun', { name: 'echo', run: 0 })).toMatchObject({
      ok: true,
      stdout: 'v7\ngot user\n',
    });
    const event = JSON.stringify({ event: 'user', name: 'other', payload: 'p' });
    const rehearsal = await client.call('handler-test', { name: 'echo', event, execute: false });
    expect(rehearsal).toMatchObject({ would_run: true, stdin: 'p\n', executed: null });
    const [recorded] = await client.call('handler-log', { name: 'echo', limit: 0 });
    const tried = await client.call('handler-test', { name: 'echo', run: recorded?.id ?? 0, execute: true });
    expect(tried.executed).toMatchObject({ ok: true, stdout: 'v7\ngot user\n' });
    await client.call('approve', { name: 'view' });
    await until('the approved run', async () => (await client.call('handlers'))[2]?.last?.state === 'ok', {
      failFast: true,
    });
    expect(JSON.parse(readFileSync(join(directory, 'view'), 'utf8'))).toMatchObject({ reason: 'approve' });
    await expect(client.call('approve', { name: 'echo' })).rejects.toThrow("'echo' is not held");
    await expect(client.call('handler-log', { name: 'nobody', limit: 0 })).rejects.toThrow(
      "No handler 'nobody'",
    );
    await expect(client.call('approve', { name: 'nobody' })).rejects.toThrow(
      "No handler 'nobody'; this agent has",
    );
  });

  it('can be read and run over TCP by the user of the agent', async () => {
    await start({ handlers: handlersIn(directory) });
    const client = await connect(TCP);
    expect(await client.call('handlers')).toHaveLength(2);
    const event = JSON.stringify({ event: 'user', name: 'u', payload: 'p' });
    expect((await client.call('handler-test', { name: 'echo', event, execute: true })).executed?.ok).toBe(
      true,
    );
  });

  it('can be run over TCP with the RPC key', async () => {
    await start({ handlers: handlersIn(directory), rpc_auth: 'k' });
    const client = await connect(TCP, 'k');
    const event = JSON.stringify({ event: 'user', name: 'u', payload: 'p' });
    const result = await client.call('handler-test', { name: 'echo', event, execute: true });
    expect(result.executed).toMatchObject({ ok: true, stdout: 'p\ngot user\n' });
  });

  it('are updated by a reload, and stay unchanged if the new file has an error', async () => {
    const client = await start({ handlers: handlersIn(directory) });
    configure({ handlers: { echo: { run: 'true', tiemout: '1s' } } });
    signals.push('SIGHUP');
    await until('the refusal', () => lines.some((line) => line.includes('Failed to reload')));
    expect(lines.join('\n')).toContain("unknown key 'tiemout'");
    expect(await client.call('handlers')).toHaveLength(2);
    configure({ handlers: { fresh: { run: 'true' } } });
    signals.push('SIGHUP');
    await until('the change', async () => (await client.call('handlers'))[0]?.name === 'fresh', {
      failFast: true,
    });
  });

  it('keep their run history across a restart', async () => {
    writeFileSync(join(directory, 't'), '{% for m in members %}{{ m.name }}\n{% endfor %}');
    const renderers = { file: { template: join(directory, 't'), target: join(directory, 'f') } };
    const config = { handlers: handlersIn(directory), renderers };
    const client = await start(config);
    await client.event('deploy', Buffer.from('v7'), false);
    await until(
      'the run',
      async () => (await client.call('handler-log', { name: 'echo', limit: 0 }))[0]?.state === 'ok',
      { failFast: true },
    );
    await until(
      'the file',
      async () => (await client.call('handler-log', { name: 'file', limit: 0 }))[0]?.state === 'ok',
      { failFast: true },
    );
    signals.push('SIGTERM');
    await ended;
    const again = await start(config);
    expect((await again.call('handler-log', { name: 'file', limit: 0 })).at(-1)).toMatchObject({
      cause: 'start',
      exit: 'created',
    });
    await expect(again.call('handler-rerun', { name: 'file', run: 0 })).rejects.toThrow(
      "'file' is a renderer: 'reeve render file'",
    );
    const [run] = await again.call('handler-log', { name: 'echo', limit: 0 });
    expect(run).toMatchObject({ state: 'ok', event: 'user-event: deploy', stdout: 'v7\ngot user\n' });
    expect(await again.call('handler-rerun', { name: 'echo', run: run?.id ?? 0 })).toMatchObject({
      ok: true,
      stdout: 'v7\ngot user\n',
    });
  });
});
