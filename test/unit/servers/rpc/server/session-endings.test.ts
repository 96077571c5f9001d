import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Session } from '../../../../../src/servers/rpc/server/session.ts';
import { encodeFrame } from '../../../../../src/servers/rpc/wire/codec.ts';
import { AGENT_LIMITS, FrameReader } from '../../../../../src/servers/rpc/wire/framing.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { FakeBackend } from '../fake-backend.ts';
import { HOST, plain } from '../harness.ts';

const NOTICE_SEQ = 0xffff_ffff;

const bySeq = (seq, header) => (header.Seq !== seq ? undefined : header.Error ? 'error' : 'success');
const byNotice = (seq, header) => (header.Seq === NOTICE_SEQ ? 'resend' : bySeq(seq, header));

/** What each kind of client concludes from a header. Without a conclusion, it reads on. */
const CLIENTS = {
  RpcClient: byNotice,
  'RpcClient of 0.9.0': byNotice,
  'node-serf': bySeq,
  // The real client has only TCP. The socket has no reset, so a client there must check `Error`.
  serfclient: (_seq, header, isTcp) => (isTcp || !header.Error ? 'success' : 'error'),
};
const STATES = [
  'before the handshake',
  'handshake waits for its turn',
  'idle',
  'streaming',
  'event waits for its turn',
  'event is read, and waits again',
  'running',
];

function gate() {
  const gate = { isSet: false };
  const opened = new Promise((resolve) => Object.assign(gate, { open: resolve }));
  gate.reached = new Promise((resolve) => {
    gate.pass = async () => {
      if (!gate.isSet) return;
      resolve();
      await opened;
    };
  });
  return gate;
}

async function connection(isTcp) {
  const server = createServer({ allowHalfOpen: true });
  await once(server.listen(isTcp ? { host: HOST, port: 0 } : join(folderOfTest(), 's')), 'listening');
  const client = isTcp ? connect(server.address().port, HOST) : connect(server.address());
  const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  server.close();
  onTestFinished(() => void client.destroy());
  return { socket: socket.setNoDelay(), client: client.setNoDelay() };
}

/** Returns a function that sends a request. Like a blocking client, it reads only then, and sees buffered headers before a close. */
function requester(client, kind, isTcp) {
  const reader = new FrameReader(AGENT_LIMITS);
  const unread = [];
  let wake = () => {};
  let lastSeq = 0;
  client.on('error', () => {});
  client.on('close', () => wake());
  client.on('data', (chunk) => {
    reader.push(chunk);
    for (let value = reader.next(); value !== undefined; value = reader.next()) unread.push(plain(value));
    wake();
  });
  return async (Command, body) => {
    const Seq = ++lastSeq;
    if (client.writable) client.write(encodeFrame({ Command, Seq }, body));
    for (;;) {
      const [conclusion] = unread.splice(0).flatMap((header) => CLIENTS[kind](Seq, header, isTcp) ?? []);
      if (conclusion !== undefined) return conclusion;
      const isUnsent = kind === 'RpcClient' && client.errored?.code === 'EPIPE';
      if (client.closed) return isUnsent ? 'resend' : 'disconnected';
      await new Promise((resolve) => {
        wake = resolve;
      });
    }
  };
}

/** Lets both ends read what the other has written. */
async function exchange() {
  for (let turn = 0; turn < 4; turn += 1) await nextTurn();
}

async function play({ kind, transport, state, ending, pace }) {
  const isTcp = transport === 'TCP';
  const { socket, client } = await connection(isTcp);
  const [turn, secondTurn, work] = [gate(), gate(), gate()];
  const backend = new FakeBackend();
  const userEvent = vi.spyOn(backend, 'userEvent').mockImplementation(work.pass);
  const session = new Session({
    socket,
    name: 'client',
    backend,
    authKey: isTcp ? '' : undefined,
    others: 'use',
    isTrusted: async () => true,
    turns: { wait: turn.pass, serve: (_, run) => secondTurn.pass().then(run), spend: (run) => run() },
    log: () => {},
    now: () => 0,
    handshakeTimeoutMs: 60_000,
    onDropped: () => {},
    onCommand: () => {},
  });
  const served = session.run();
  const ask = requester(client, kind, isTcp);
  const greet = () => ask('handshake', { Version: 1, RestartNotice: kind === 'RpcClient' });
  const send = () => ask('event', { Name: 'deploy', Payload: null, Coalesce: false });

  let sent = null;
  turn.isSet = state === 'handshake waits for its turn';
  let greeted = state === 'before the handshake' ? null : greet();
  await (turn.isSet ? turn.reached : greeted);
  if (state === 'streaming') await ask('stream', { Type: '*' });
  const held = {
    'event waits for its turn': turn,
    'event is read, and waits again': secondTurn,
    running: work,
  }[state];
  if (held !== undefined) {
    held.isSet = true;
    sent = send();
    await held.reached;
  }

  const ended = session[ending]();
  for (const one of [turn, secondTurn, work]) one.open();
  await ended;
  greeted ??= greet();
  const sendOnceGreeted = async () => {
    const greeting = await greeted;
    return greeting === 'success' ? send() : greeting;
  };
  if (pace === 'at once') sent ??= sendOnceGreeted();
  await exchange();
  if (ending === 'retire') {
    // The handover lasts longer than any pause for which a reset is provided.
    const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 5_000);
    session.abandon();
    now.mockRestore();
  }
  await exchange();
  const outcome = await (sent ?? sendOnceGreeted());
  await served;
  return { outcome, runs: userEvent.mock.calls.length };
}

const ROWS = Object.keys(CLIENTS).flatMap((kind) =>
  ['TCP', 'the socket'].flatMap((transport) =>
    STATES.flatMap((state) =>
      ['retire', 'abandon', 'close'].flatMap((ending) =>
        ['at once', 'later'].map((pace) => ({ kind, transport, state, ending, pace })),
      ),
    ),
  ),
);

it.each(ROWS)('$kind on $transport, $state, $ending, event sent $pace: no false success', async (row) => {
  const { outcome, runs } = await play(row);
  expect({ success: [1], resend: [0] }[outcome] ?? [0, 1]).toContain(runs);

  const { kind, state, ending } = row;
  if (state === 'running' && ending === 'retire') expect(outcome).toBe('success');
  const isUnread = state === 'before the handshake' && ending === 'abandon';
  if (kind === 'RpcClient' && ending !== 'close' && !isUnread && !['running', 'streaming'].includes(state))
    expect(outcome).toBe('resend');
});
