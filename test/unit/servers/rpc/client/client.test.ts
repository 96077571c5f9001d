import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { QueryReply } from '../../../../../src/base/requests.ts';
import { READER_CAPACITY } from '../../../../../src/events/application-readers.ts';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import type { WireValue } from '../../../../../src/servers/rpc/protocol.ts';
import { encodeFrame } from '../../../../../src/servers/rpc/wire/codec.ts';
import type { ClientQueryRecord } from '../../../../../src/servers/rpc/wire/records.ts';
import { holdTimers } from '../../../../support/held-timers.ts';
import { until } from '../../../../support/until.ts';
import { member, NO_REPORT } from '../fake-backend.ts';
import { HOST, rig } from '../harness.ts';

/** An agent made of raw bytes: agrees to the handshake, then does as the test says. */
async function scripted(onRequest: (socket: Socket, turn: number) => void) {
  const sockets: Socket[] = [];
  const server: Server = createServer({ noDelay: true }, (socket) => {
    sockets.push(socket);
    let turn = 0;
    socket.on('error', () => {});
    socket.on('data', () => {
      if (turn === 0) socket.write(encodeFrame({ Error: '', Seq: 1 }));
      else onRequest(socket, turn);
      turn += 1;
    });
  });
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
  const { port } = server.address() as { port: number };
  return {
    address: { host: HOST, port },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

const frame = (seq: number, error: string, body?: WireValue) => encodeFrame({ Error: error, Seq: seq }, body);

async function take<T>(stream: AsyncIterator<T>, count: number): Promise<T[]> {
  const out: T[] = [];
  while (out.length < count) out.push((await stream.next()).value);
  return out;
}

it('rejects a payload of the wrong type without sending it', async () => {
  const turns: number[] = [];
  await using agent = await scripted((socket, turn) => {
    turns.push(turn);
    socket.write(frame(turn + 1, ''));
  });
  await using client = await RpcClient.connect({ address: agent.address });
  for (const payload of [42, { a: 1 }, ['a'], true] as never[]) {
    const refused = { code: 'ERR_ARGUMENT' };
    await expect(client.event('e', payload)).rejects.toMatchObject(refused);
    await expect(client.query({ name: 'q', payload })).rejects.toMatchObject(refused);
    await expect(client.respond(1, payload)).rejects.toMatchObject(refused);
  }
  await client.event('e', 'a string' as never);
  expect(turns).toEqual([1]);
});

it.each([
  ['query', (client) => client.query({ name: 'restart', nodes: ['web1'] })],
  ['membersFiltered', (client) => client.membersFiltered({ tag: new Map([['role', 'web']]) })],
  ['membersFiltered', (client) => client.membersFiltered(new Map([['role', 'web']]))],
  ['event', (client) => client.event('e', null, { coalesce: true, wait: true })],
  ['keys', (client) => client.keys({ action: 'remove', key: 'a2V5', forced: true })],
  ['call', (client) => client.call('services', { names: 'web' })],
  ['connect', (_client, address) => RpcClient.connect({ address, timeout: 1_000 })],
])('refuses a misspelt field of %s without sending the request (%#)', async (_, call) => {
  const onRequest = vi.fn();
  await using agent = await scripted(onRequest);
  await using client = await RpcClient.connect({ address: agent.address });
  await expect(call(client, agent.address)).rejects.toMatchObject({ code: 'ERR_ARGUMENT' });
  expect(onRequest).not.toHaveBeenCalled();
});

it('times out the calls of a burst only when the agent stops answering', async () => {
  const answered = 15;
  await using agent = await scripted(async (socket, turn) => {
    for (let call = 0; turn === 1 && call < answered; call += 1) {
      await sleep(100);
      socket.write(frame(call + 2, ''));
    }
  });
  await using client = await RpcClient.connect({ address: agent.address, timeoutMs: 1_000 });
  const calls = Array.from({ length: answered + 2 }, () => client.event('e').catch(({ code }) => code));
  expect(await Promise.all(calls)).toEqual([
    ...Array(answered).fill(undefined),
    'ERR_RPC_TIMEOUT',
    'ERR_RPC_TIMEOUT',
  ]);
});

it('keeps the member events of a slow reader, and yields payloads as text', async () => {
  await using agent = await scripted((socket) => {
    socket.write(frame(2, ''));
    socket.write(frame(2, '', { Event: 'member-join', Members: [] }));
    for (let LTime = 0; LTime <= READER_CAPACITY; LTime += 1)
      socket.write(frame(2, '', { Event: 'user', Name: 'job', LTime, Payload: Buffer.from(`key${LTime}`) }));
  });
  await using client = await RpcClient.connect({ address: agent.address });
  const events = await client.stream();
  await until(() => events.dropped === 1);
  const [gap, join, { payload }] = await take(events, 3);
  expect([gap.dropped, join.type, payload.toString(), payload.buffer.byteLength]).toEqual([
    1,
    'member-join',
    'key1',
    4,
  ]);
});

describe('connecting', () => {
  it("fails with the Go client's message if nothing is listening", async () => {
    const server = createServer().listen(0, HOST);
    await new Promise((resolve) => server.once('listening', resolve));
    const { port } = server.address() as { port: number };
    await new Promise((resolve) => server.close(resolve));
    await expect(RpcClient.connect({ address: { host: HOST, port } })).rejects.toMatchObject({
      code: 'ERR_RPC_CONNECT',
      message: `dial tcp ${HOST}:${port}: connect: connection refused`,
    });
    await expect(RpcClient.connect({ address: { path: '/nowhere/s.sock' } })).rejects.toMatchObject({
      code: 'ERR_RPC_CONNECT',
      message: 'dial unix /nowhere/s.sock: connect: no such file or directory',
    });
  });

  it("a valid key is accepted, a wrong key returns the agent's error, and a missing key is reported when needed", async () => {
    await using rigged = await rig({ authKey: 'secret' });
    const { address } = rigged;
    await using good = await RpcClient.connect({ address, authKey: 'secret' });
    expect(await good.members()).toEqual([]);
    await expect(RpcClient.connect({ address, authKey: 'wrong' })).rejects.toMatchObject({
      code: 'ERR_RPC_REMOTE',
      message: 'Invalid authentication token',
    });
    await using none = await RpcClient.connect({ address });
    const required = { code: 'ERR_RPC_REMOTE', message: 'Authentication required' };
    await expect(none.members()).rejects.toMatchObject(required);
    await expect(none.join(['a'])).rejects.toMatchObject(required);
    await expect(none.keys({ action: 'list', key: '' })).rejects.toMatchObject(required);
    await expect(none.event('x')).rejects.toMatchObject(required);
    await until(() => rigged.server.clients === 2);
  });

  it('times out on an agent that accepts but never responds, and leaves nothing open', async () => {
    const server = createServer().listen(0, HOST);
    await new Promise((resolve) => server.once('listening', resolve));
    const gone = new Promise((resolve) =>
      server.once('connection', (socket) => socket.resume().once('close', resolve)),
    );
    const { port } = server.address() as { port: number };
    const timeout = holdTimers(20);
    server.once('connection', (socket) => socket.once('data', () => void timeout.expire()));
    await expect(RpcClient.connect({ address: { host: HOST, port }, timeoutMs: 20 })).rejects.toMatchObject({
      code: 'ERR_RPC_TIMEOUT',
      message: expect.stringContaining("no answer to 'handshake' within 0.02 s"),
    });
    await gone;
    server.close();
  });

  it('an abort gives up with its reason, before, during and after connecting', async () => {
    await using rigged = await rig();
    const reason = new Error('enough');
    const { address } = rigged;
    await expect(RpcClient.connect({ address, signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
    const during = new AbortController();
    const connecting = RpcClient.connect({ address, signal: during.signal });
    during.abort(reason);
    await expect(connecting).rejects.toBe(reason);
    const after = new AbortController();
    const client = await RpcClient.connect({ address, signal: after.signal });
    after.abort(reason);
    await expect(client.members()).rejects.toMatchObject({
      code: 'ERR_RPC_CLOSED',
      message: 'client closed',
    });
  });
});

describe('calls against our server', () => {
  it('only a forced key removal sends the force flag', async () => {
    await using rigged = await rig();
    await using client = await RpcClient.connect({ address: rigged.address });
    rigged.backend.onKeys = ({ force }) => Promise.resolve({ ...NO_REPORT, error: String(force) });
    expect((await client.keys({ action: 'remove', key: 'k', force: true })).error).toBe('true');
    expect((await client.keys({ action: 'remove', key: 'k' })).error).toBe('false');
  });

  it('each command arrives as it was meant and brings its answer back', async () => {
    await using rigged = await rig();
    const { backend } = rigged;
    await using client = await RpcClient.connect({ address: rigged.address });
    backend.memberList = [
      member('a', { tags: new Map([['role', 'web']]) }),
      member('\udcfe', { status: 'left', addr: new Uint8Array(16).fill(1) }),
    ];
    backend.groups = new Map([['agent', new Map([['name', 'a']])]]);
    const coordinate = { vec: [1, 2, 3.5], error: 0, adjustment: -1e-6, height: 1 };
    backend.coordinates.set('a', coordinate);
    const report = { ...NO_REPORT, keys: new Map([['k', 300]]), messages: new Map([['a', 'm']]), numErr: 1 };
    backend.onKeys = ({ action }) =>
      Promise.resolve(action === 'list' ? report : { ...NO_REPORT, error: '1/1 nodes' });
    expect(await client.members()).toEqual(backend.memberList);
    expect(await client.membersFiltered({ name: 'a', tags: new Map([['role', 'w.*']]) })).toHaveLength(1);
    expect(await client.membersFiltered({ status: 'left' })).toEqual([backend.memberList[1]]);
    expect(await client.stats()).toEqual(backend.groups);
    expect(await client.coordinate('a')).toEqual(coordinate);
    expect(await client.coordinate('b')).toBeUndefined();
    expect(await client.keys({ action: 'list', key: '' })).toEqual(report);
    expect(await client.keys({ action: 'use', key: 'k' })).toEqual({ ...NO_REPORT, error: '1/1 nodes' });
    backend.calls.length = 0;
    expect(await client.join(['x', 'y'], true)).toBe(1);
    backend.joinWarnings = ['name taken'];
    const warnings: string[] = [];
    expect(await client.join(['z'], false, (text) => warnings.push(text))).toBe(1);
    expect(warnings).toEqual(['name taken']);
    await client.event('e', Buffer.from('p'), false);
    await client.event('e');
    await client.forceLeave('\udcff', true);
    await client.updateTags(new Map([['a', 'b']]), ['c']);
    await client.leave();
    expect(backend.calls.filter(([name]) => name !== 'afterLeave')).toEqual([
      ['join', ['x', 'y'], true],
      ['join', ['z'], false],
      ['userEvent', 'e', 'p', false],
      ['userEvent', 'e', null, false],
      ['forceLeave', '\udcff', true],
      ['updateTags', { a: 'b' }, ['c']],
      ['leave'],
    ]);
  });

  it("an agent's error is thrown with its own text and the next call works", async () => {
    await using rigged = await rig();
    await using client = await RpcClient.connect({ address: rigged.address });
    rigged.backend.onJoin = () => Promise.reject(new Error('1 error occurred'));
    await expect(client.join(['a'])).rejects.toMatchObject({
      code: 'ERR_RPC_REMOTE',
      message: '1 error occurred',
    });
    await expect(client.membersFiltered({ name: '(' })).rejects.toMatchObject({ code: 'ERR_RPC_REMOTE' });
    await expect(client.stream('bad')).rejects.toMatchObject({ message: 'Invalid event filter' });
    await expect(client.monitor('bad')).rejects.toMatchObject({ message: 'Unknown log level: BAD' });
    await expect(client.query({ name: '_serf_x' })).rejects.toMatchObject({
      message: expect.stringMatching(/prefix/),
    });
    await expect(client.respond(4, Buffer.from('x'))).rejects.toMatchObject({
      message: expect.stringMatching(/No pending queries/),
    });
    expect(await client.members()).toEqual([]);
  });

  it('calls made at the same time each get their own answer', async () => {
    await using rigged = await rig();
    await using client = await RpcClient.connect({ address: rigged.address });
    const [members, , joined, stats] = await Promise.all([
      client.members(),
      client.event('x'),
      client.join(['a']),
      client.stats(),
    ]);
    expect([members, joined, stats]).toEqual([[], 1, new Map()]);
  });

  it('a query with an end condition finally receives the silent members; other queries end normally', async () => {
    await using rigged = await rig();
    const { backend } = rigged;
    backend.onQuery = () => ({
      tally: { silent: ['y', 'z'] },
      async *[Symbol.asyncIterator]() {
        yield { type: 'ack', from: 'a' };
      },
    });
    await using client = await RpcClient.connect({ address: rigged.address });
    const early = await client.query({ name: 'q', until: 'acks' });
    expect(backend.calls.at(-1)?.[1]).toMatchObject({ until: 'acks' });
    expect(await take(early, 2)).toEqual([
      { type: 'ack', from: 'a' },
      { type: 'silent', names: ['y', 'z'] },
    ]);
    expect((await early.next()).done).toBe(true);
    const plain = await client.query({ name: 'q' });
    expect(backend.calls.at(-1)?.[1]).toMatchObject({ until: 'deadline' });
    expect(await take(plain, 1)).toEqual([{ type: 'ack', from: 'a' }]);
    expect((await plain.next()).done).toBe(true);
    expect((await plain.next()).done).toBe(true);
  });

  it('streams, a monitor and a query run side by side; a query can be answered from the stream', async () => {
    await using rigged = await rig();
    const { backend } = rigged;
    backend.backlog = ['[INFO] old'];
    let answer: (record: QueryReply) => void = () => {};
    backend.onQuery = async function* () {
      yield { type: 'ack', from: 'a' };
      yield await new Promise<QueryReply>((resolve) => (answer = resolve));
    };
    await using client = await RpcClient.connect({ address: rigged.address });
    const events = await client.stream();
    const logs = await client.monitor('info');
    const answers = await client.query({ name: 'q', requestAck: true, timeoutMs: 0.5 });
    expect(backend.calls.at(-1)?.[1]).toMatchObject({
      name: 'q',
      payload: null,
      timeoutMs: 0.5,
      requestAck: true,
    });
    backend.eventFeed.push({
      type: 'query',
      id: 9,
      ltime: 4,
      name: 'q',
      payload: null,
      sourceNode: '',
      timeoutMs: 60_000,
    });
    backend.eventFeed.push({ type: 'member-reap', members: [member('z')] });
    expect(await take(events, 2)).toEqual([
      { type: 'query', id: 1, ltime: 4, name: 'q', payload: null },
      { type: 'member-reap', members: [member('z')] },
    ]);
    await client.respond(1, Buffer.from('me'));
    expect(backend.calls.at(-1)).toEqual(['respond', 9, 'me']);
    answer({ type: 'response', from: 'a', payload: Buffer.from('me') });
    const records: ClientQueryRecord[] = [];
    for await (const record of answers) records.push(record);
    expect(records).toEqual([
      { type: 'ack', from: 'a' },
      { type: 'response', from: 'a', payload: Buffer.from('me') },
    ]);
    expect(await take(logs, 1)).toEqual(['[INFO] old']);
  });

  it('leaving a loop stops the stream at the agent; records under way are skipped', async () => {
    await using rigged = await rig();
    const { eventFeed } = rigged.backend;
    await using client = await RpcClient.connect({ address: rigged.address });
    const events = await client.stream('user');
    const event = { type: 'user', ltime: 1, name: 'x', payload: null, coalesce: false } as const;
    for (let i = 0; i < 50; i += 1) eventFeed.push(event);
    for await (const one of events) {
      expect(one).toEqual(event);
      break;
    }
    await eventFeed.subscribed(0);
    expect(await client.members()).toEqual([]);
    expect((await events.next()).done).toBe(true);
    await (await client.stream('user')).return();
    await eventFeed.subscribed(0);
  });

  it('closing ends streams quietly and calls with "client closed"', async () => {
    await using rigged = await rig();
    let finish: (joined: number) => void = () => {};
    rigged.backend.onJoin = () => new Promise((resolve) => (finish = resolve));
    const client = await RpcClient.connect({ address: rigged.address });
    const events = await client.stream();
    const waiting = events.next();
    const joining = client.join(['a']);
    joining.catch(() => {});
    await until(() => rigged.backend.calls.length === 1);
    await client.close();
    expect(await waiting).toEqual({ done: true, value: undefined });
    await expect(joining).rejects.toMatchObject({ code: 'ERR_RPC_CLOSED', message: 'client closed' });
    await expect(client.event('x')).rejects.toMatchObject({ message: 'client closed' });
    await client.close();
    finish(0);
    await until(() => rigged.server.clients === 0);
  });

  it('an agent that goes away fails calls and streams with "client closed"', async () => {
    const rigged = await rig();
    rigged.backend.onJoin = () => new Promise(() => {});
    await using client = await RpcClient.connect({ address: rigged.address });
    const events = await client.stream();
    const joining = client.join(['a']);
    const failing = expect(joining).rejects.toMatchObject({
      code: 'ERR_RPC_CLOSED',
      message: 'client closed',
    });
    const ending = expect(events.next()).rejects.toMatchObject({
      code: 'ERR_RPC_CLOSED',
      message: 'client closed',
    });
    await rigged.server.close();
    await failing;
    await ending;
    expect((await events.next()).done).toBe(true);
  });
});

describe('calls against a misbehaving agent', () => {
  it('answers of unknown numbers, with or without body, are skipped', async () => {
    await using agent = await scripted((socket) => {
      socket.write(frame(77, ''));
      socket.write(frame(78, '', { Event: 'user', Name: 'x' }));
      socket.write(frame(78, '', new Map([['Seq', 1]])));
      socket.write(frame(79, 'late'));
      socket.write(frame(2, '', { Num: 5 }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    expect(await client.join(['a'])).toBe(5);
  });

  it('a late answer after a timeout does not shift the next one', async () => {
    let isAsked = false;
    await using agent = await scripted((socket, turn) => {
      isAsked = true;
      if (turn === 1) return;
      socket.write(frame(2, '', { Members: [] }));
      socket.write(frame(3, '', new Map([['agent', new Map([['name', 'late']])]])));
    });
    const timeout = holdTimers(50);
    await using client = await RpcClient.connect({ address: agent.address, timeoutMs: 50 });
    const members = client.members();
    await until(() => isAsked);
    await timeout.expire();
    await expect(members).rejects.toMatchObject({
      code: 'ERR_RPC_TIMEOUT',
      message: expect.stringContaining("no answer to 'members' within 0.05 s"),
    });
    expect((await client.stats()).get('agent')?.get('name')).toBe('late');
  });

  it('slow commands have their own timeout', async () => {
    await using agent = await scripted(() => {});
    await using client = await RpcClient.connect({
      address: agent.address,
      timeoutMs: 60_000,
      longTimeoutMs: 10,
    });
    await expect(client.join(['a'])).rejects.toMatchObject({ code: 'ERR_RPC_TIMEOUT' });
    await expect(client.leave()).rejects.toMatchObject({ code: 'ERR_RPC_TIMEOUT' });
    await expect(client.keys({ action: 'list', key: '' })).rejects.toMatchObject({ code: 'ERR_RPC_TIMEOUT' });
  });

  it('a rerun of all lost events has no timeout', async () => {
    await using agent = await scripted(() => {});
    await using client = await RpcClient.connect({ address: agent.address, longTimeoutMs: 10 });
    const rerun = client.call('handler-rerun-all', { name: 'purge' }).catch(({ code }) => code);
    await expect(client.join(['a'])).rejects.toMatchObject({ code: 'ERR_RPC_TIMEOUT' });
    await client.close();
    expect(await rerun).toBe('ERR_RPC_CLOSED');
  });

  it('text in the bytes family, signed integers and integer floats of newer agents are read', async () => {
    const bytes = Buffer.from(
      '82a54572726f72a0a3536571d30000000000000002 81a34e756dd100c8'.replaceAll(' ', ''),
      'hex',
    );
    await using agent = await scripted((socket, turn) => {
      if (turn === 1) socket.write(bytes);
      else
        socket.write(frame(3, '', { Coord: { Adjustment: 0, Error: 1, Height: 0, Vec: [0, 1] }, Ok: true }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    expect(await client.join(['a'])).toBe(200);
    expect(await client.coordinate('a')).toEqual({ adjustment: 0, error: 1, height: 0, vec: [0, 1] });
  });

  it.each([
    ['no msgpack', Buffer.from([0xc1])],
    ['no header', Buffer.from([0x91, 0x01])],
    ['a member of no known status', frame(2, '', { Members: [{ Status: 'odd' }] })],
    ['members that are no list', frame(2, '', { Members: 5 })],
  ])('%s is an error that says so, never a hang', async (_, bytes) => {
    await using agent = await scripted((socket) => socket.write(bytes));
    await using client = await RpcClient.connect({ address: agent.address });
    const error = await client.members().then(
      () => undefined,
      (thrown) => thrown,
    );
    expect(error).toMatchObject({
      code: 'ERR_RPC_PROTOCOL',
      message: expect.stringMatching(/^the agent sent something that is not an RPC answer: /),
    });
  });

  it('an invalid record closes the connection with an error', async () => {
    await using agent = await scripted((socket) => {
      socket.write(frame(2, ''));
      socket.write(frame(2, '', { Event: 'odd' }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    const events = await client.stream();
    await expect(events.next()).rejects.toMatchObject({
      code: 'ERR_RPC_PROTOCOL',
      message: expect.stringMatching(/Event 'odd'/),
    });
  });

  it('query records without a sender near the deadline are ignored and do not end the query', async () => {
    await using agent = await scripted((socket) => {
      socket.write(frame(2, ''));
      socket.write(frame(2, '', { From: '', Payload: null, Type: 'ack' }));
      socket.write(frame(2, '', { From: 'a', Payload: null, Type: 'response' }));
      socket.write(frame(2, '', { From: '', Payload: null, Type: 'done' }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    const records: ClientQueryRecord[] = [];
    for await (const record of await client.query({ name: 'x' })) records.push(record);
    expect(records).toEqual([{ type: 'response', from: 'a', payload: Buffer.alloc(0) }]);
  });

  it('a slow reader of a query loses no reply', async () => {
    await using agent = await scripted((socket) => {
      socket.write(frame(2, ''));
      for (let i = 0; i < READER_CAPACITY + 10; i += 1)
        socket.write(frame(2, '', { From: `n${i}`, Payload: null, Type: 'ack' }));
      socket.write(frame(2, '', { From: '', Payload: null, Type: 'done' }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    const replies = await client.query({ name: 'x' });
    await until(() => replies.ended);
    expect(replies.dropped).toBe(0);
  });

  it('a stream of user events gets one gap for the events that the agent has missed', async () => {
    await using rigged = await rig();
    const subscribe = vi.spyOn(rigged.backend, 'events');
    await using client = await RpcClient.connect({ address: rigged.address });
    const events = await client.stream('user:x');
    await client.stream('member-join');
    const [ofUsers, ofMembers] = subscribe.mock.calls.map(([options]) => options.onMissed);
    ofUsers(2);
    ofUsers(3);
    expect(await take(events, 1)).toEqual([{ type: 'gap', dropped: 5 }]);
    expect(ofMembers).toBeUndefined();
  });

  it('a reader slower than its stream loses the oldest records, counted', async () => {
    await using agent = await scripted((socket) => {
      socket.write(frame(2, ''));
      for (let i = 0; i < READER_CAPACITY + 10; i += 1) socket.write(frame(2, '', { Log: `line ${i}` }));
    });
    await using client = await RpcClient.connect({ address: agent.address });
    const logs = await client.monitor('info');
    await until(() => logs.dropped === 10);
    expect(await take(logs, 1)).toEqual(['line 10']);
  });

  it("a reader slower than an event stream gets one gap for the client's and the agent's drops, and then an event", async () => {
    let send: (from: number, count: number) => void = () => {};
    await using agent = await scripted((socket) => {
      send = (from, count) => {
        for (let LTime = from; LTime < from + count; LTime += 1)
          socket.write(frame(2, '', { Event: 'user', Name: 'job', LTime, Payload: null, Coalesce: false }));
      };
      socket.write(frame(2, ''));
      socket.write(frame(2, '', { Event: 'gap', Dropped: 100 }));
      send(1, READER_CAPACITY + 2);
    });
    await using client = await RpcClient.connect({ address: agent.address });
    const events = await client.stream();
    const next = async () => (await events.next()).value;
    await until(() => events.dropped === 3);
    expect(await next()).toEqual({ type: 'gap', dropped: 102 });
    send(2_000, 2);
    await until(() => events.dropped === 4);
    expect([await next(), await next(), await next()]).toMatchObject([
      { ltime: 3 },
      { type: 'gap', dropped: 1 },
      { ltime: 5 },
    ]);
  });

  it('no timer outlives a call', async () => {
    // Stop the clock, because a request that takes 5 ms starts the cooldown timer of the server's throttle.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    await using rigged = await rig();
    const clear = vi.spyOn(globalThis, 'clearTimeout');
    const set = vi.spyOn(globalThis, 'setTimeout');
    {
      await using client = await RpcClient.connect({ address: rigged.address });
      await client.members();
    }
    await until(() => rigged.server.clients === 0);
    const cleared = new Set(clear.mock.calls.map(([timer]) => timer));
    const left = set.mock.results.filter((result) => !cleared.has(result.value));
    set.mockRestore();
    clear.mockRestore();
    expect(left).toEqual([]);
  });
});
