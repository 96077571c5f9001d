import { expect, it } from 'vitest';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import { checkedRequest, SERF_FIELDS } from '../../../../../src/servers/rpc/client/request.ts';
import { COMMAND_TABLE } from '../../../../../src/servers/rpc/server/commands/index.ts';
import { FakeBackend } from '../fake-backend.ts';
import { HOST, rig } from '../harness.ts';

const MISTAKES = [
  ['event', 5],
  ['event', 'e', null, 'yes'],
  ['event', 'e', null, []],
  ['event', 'e', null, { coalesc: false }],
  ['event', 'e', null, { coalesce: 'no' }],
  ['event', 'e', Buffer.alloc(9 * 1024 * 1024)],
  ['forceLeave', 'a', { prune: true }],
  ['join', '10.0.0.1'],
  ['join', ['10.0.0.1'], { replay: true }],
  ['membersFiltered'],
  ['membersFiltered', { tags: { role: 'web' } }],
  ['membersFiltered', { name: /web/ }],
  ['updateTags', { port: '80' }],
  ['updateTags', new Map([['port', 80]])],
  ['updateTags', new Map(), 'port'],
  ['previewRenderer', 5],
  ['runRenderer', 5],
  ['services', { name: 'api' }],
  ['call', 'services', { name: 5 }],
  ['call', 'nothing'],
  ['ask', 'nothing'],
  ['ask', 'event'],
  ['ask', 'event', { Name: 5 }],
  ['coordinate', 5],
  ['keys'],
  ['keys', { action: 'zap' }],
  ['keys', { action: 'install', key: 5 }],
  ['respond', -1, Buffer.from('a')],
  ['respond', undefined, Buffer.from('a')],
  ['stream', { filter: 'user' }],
  ['monitor', 3],
  ['query'],
  ['query', { name: 'q', timeoutMs: '5s' }],
  ['query', { name: 'q', relayFactor: 256 }],
  ['query', { name: 'q', filterNodes: 'web1' }],
];

it('fails only the call that has a wrong argument', async () => {
  await using agent = await rig();
  await using client = await RpcClient.connect({ address: agent.address });
  const stream = await client.stream();
  for (const [at, [method, ...values]] of MISTAKES.entries())
    await expect(client[method](...values), `${at}: ${method}`).rejects.toMatchObject({
      code: 'ERR_ARGUMENT',
    });
  await client.members();
  expect(stream.ended).toBe(false);
});

it('still accepts the sloppy calls that work', async () => {
  await using agent = await rig();
  await using client = await RpcClient.connect({
    address: agent.address,
    timeoutMs: '9000',
    longTimeoutMs: Number.NaN,
  });
  expect(await Promise.all([{}, {}].map(client.membersFiltered.bind(client)))).toHaveLength(2);
  await client.updateTags(new Map([['version', Buffer.from('v1')]]));
  expect(checkedRequest('members')).toEqual({ command: 'members' });
});

it.each([
  [{ address: {} }],
  [{ address: { host: HOST, port: 70_000 } }],
  [{ address: { host: HOST, port: 1 }, timeoutMs: '5s' }],
  [{ address: { host: HOST, port: 1 }, signal: new AbortController() }],
  [undefined],
])('refuses to connect with %j', async (options) => {
  await expect(RpcClient.connect(options)).rejects.toMatchObject({ code: 'ERR_ARGUMENT' });
});

it.each([
  [undefined, false],
  [{}, false],
  [{ coalesce: true }, true],
  [{ coalesce: false }, false],
  [false, false],
  [0, false],
  [1, true],
  [null, false],
])('sends an event with %j as coalescing: %s', async (coalesce, expected) => {
  const sent = [];
  const backend = Object.assign(new FakeBackend(), { userEvent: (...event) => void sent.push(event[2]) });
  await using agent = await rig({}, backend);
  await using client = await RpcClient.connect({ address: agent.address });
  await client.event('e', null, coalesce);
  expect(sent).toEqual([expected]);
});

it('keeps no buffer of the caller in a request that a restart may repeat', () => {
  const payload = Buffer.from('first');
  const { body } = checkedRequest('event', () => ({ Name: 'e', Payload: payload }));
  payload.fill(0);
  expect(Buffer.from(body.bytes).includes('first')).toBe(true);
});

it.each(Object.keys(SERF_FIELDS))('checks every field that the agent reads from %s', async (command) => {
  const read = new Set();
  const body = { get: (name) => void read.add(name) };
  const context = { backend: new FakeBackend(), streams: { pendingQuery: () => 1 }, log: () => undefined };
  await (async () => COMMAND_TABLE[command].run(context, body))().catch(() => undefined);
  // The client sends no body with `list-keys`.
  const expected = command === 'list-keys' ? ['Force'] : Object.keys(SERF_FIELDS[command]);
  expect([...read].sort()).toEqual(expected.sort());
});
