import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import { RECHECK_AFTER_MS } from '../../../../src/swim/direct/datagrams.ts';
import { frameInPing, NONCE_BYTES } from '../../../../src/swim/direct/frames.ts';
import { MAX_SENDERS, REPLAY_WINDOW, ReplayGuard } from '../../../../src/swim/direct/replay-guard.ts';
import { decodePing, encodeAck } from '../../../../src/swim/messages/messages.ts';
import { aliveOf, type LoneStream, loneSwim, STILL } from '../../../support/machines/lone-swim.ts';

/** A node that knows a, b and c, and records the messages and requests that it is given. */
function node(name: string, seed: number) {
  const lone = loneSwim({ ...STILL, name }, seed);
  for (const [i, other] of ['a', 'b', 'c'].entries())
    if (other !== name) lone.receive(aliveOf(other, i + 11));
  lone.takeSent();
  const { datagrams, requests } = lone.swim.direct;
  const delivered: string[] = [];
  datagrams.listen('t', (_now, _from, payload) => delivered.push(String(Buffer.from(payload))));
  requests.serve('t', (now, _from, payload, respond) => {
    delivered.push(String(Buffer.from(payload)));
    respond(now, payload);
  });
  const send = (to: string, text: string): void => datagrams.send(lone.now, to, 't', Buffer.from(text));
  return { lone, delivered, send, count: (counter: string) => lone.swim.counters.get(counter) };
}
type Node = ReturnType<typeof node>;

/** Passes datagrams between two nodes until both are quiet, and returns all of them. */
function exchange(a: Node, b: Node): Uint8Array[] {
  const pass = (from: Node, to: Node): Uint8Array[] => {
    const messages = from.lone.takeSent().map(({ message }) => message);
    for (const message of messages) to.lone.receive(message);
    return messages;
  };
  const passed = [...pass(a, b), ...pass(b, a)];
  return passed.length === 0 ? [] : [...passed, ...exchange(a, b)];
}

function recorded() {
  const [a, b] = [node('a', 1), node('b', 2)];
  a.send('b', 'one');
  const datagrams = exchange(a, b);
  const replay = (to: Node): void => {
    for (const datagram of datagrams) to.lone.receive(datagram);
  };
  expect(b.delivered).toEqual(['one']);
  return { a, b, replay };
}

describe('replayed direct messages', () => {
  it('are rejected by the receiver, and do not disturb the session', () => {
    const { a, b, replay } = recorded();
    replay(b);
    replay(a);
    a.send('b', 'two');
    exchange(a, b);
    expect([a.delivered, b.delivered]).toEqual([[], ['one', 'two']]);
    expect(b.count('drop:direct-replay')).toBe(1);
  });

  it('are rejected after the receiver restarts, and are not sent again by the sender', () => {
    const { a, replay } = recorded();
    const restarted = node('b', 3);
    replay(restarted);
    exchange(a, restarted);
    replay(restarted);
    expect(restarted.delivered).toEqual([]);
    expect(restarted.count('drop:direct-stale-session')).toBe(2);
  });

  it('are rejected after the sender restarts, and do not give it an old session', () => {
    const { b, replay } = recorded();
    const restarted = node('a', 3);
    restarted.send('b', 'two');
    replay(restarted);
    exchange(restarted, b);
    replay(b);
    expect(b.delivered).toEqual(['one', 'two']);
  });

  it('are rejected by another member, which does not answer them', () => {
    const { replay } = recorded();
    const c = node('c', 3);
    replay(c);
    expect([c.delivered, c.lone.takeSent(), c.count('drop:direct-misdirected')]).toEqual([[], [], 3]);
  });
});

describe('the replay guard', () => {
  it('accepts each reordered message within the window once', () => {
    const guard = new ReplayGuard(seededRandom(1));
    const { processId, number: session } = guard.issue();
    const seqs = [1, 100, 100 - REPLAY_WINDOW, 101 - REPLAY_WINDOW, 101 - REPLAY_WINDOW, 99, 2 ** 50, 100];
    expect(seqs.map((seq) => guard.admit({ from: 'a', processId, session, seq })).join(' ')).toBe(
      'first fresh replayed fresh replayed fresh fresh replayed',
    );
  });

  it('rejects the session of an evicted sender, and a session that it never issued', () => {
    const guard = new ReplayGuard(seededRandom(1));
    const firstMessage = (from: string) => {
      const { processId, number: session } = guard.issue();
      return { from, processId, session, seq: 1 };
    };
    const evicted = firstMessage('a');
    expect(guard.admit({ ...evicted, session: 2 })).toBe('stale');
    guard.admit(evicted);
    for (let i = 0; i < MAX_SENDERS; i += 1) guard.admit(firstMessage(`n${i}`));
    expect([guard.admit(evicted), guard.admit(firstMessage('a'))]).toEqual(['stale', 'first']);
  });
});

describe('negotiation', () => {
  it('notices that a peer was downgraded, and that it was upgraded again', () => {
    const { a } = recorded();
    const support = () => a.lone.swim.direct.datagrams.support(a.lone.now, 'b');
    a.lone.pass(RECHECK_AFTER_MS);
    expect(support()).toBe('yes');
    for (const { message } of a.lone.takeSent()) {
      a.lone.receive(encodeAck({ seqNo: decodePing(message.subarray(1)).seqNo, payload: null }));
    }
    expect(support()).toBe('no');
    const upgraded = node('b', 3);
    a.send('b', 'two');
    exchange(a, upgraded);
    expect([support(), upgraded.delivered]).toEqual(['yes', ['two']]);
  });
});

describe('replayed connections', () => {
  const feed = ({ lone }: Node, { id }: LoneStream, chunks: readonly Uint8Array[]): void => {
    for (const bytes of chunks) lone.swim.stream(lone.now, id, { type: 'data', bytes });
  };

  /** Starts a request from `a` to b, and returns its stream after the handshake has been written. */
  function dial(a: Node) {
    const results: string[] = [];
    const request = { member: 'b', topic: 't', payload: Buffer.from('run'), timeoutMs: 1_000 };
    a.lone.swim.direct.requests.send(0, request, (_now, reply) =>
      results.push(reply instanceof Error ? reply.code : String(Buffer.from(reply))),
    );
    a.lone.pass(0);
    const near = [...a.lone.streams.values()].at(-1) as LoneStream;
    a.lone.swim.stream(0, near.id, { type: 'opened' });
    return { near, results };
  }

  function connected() {
    const [a, b] = [node('a', 1), node('b', 2)];
    const { near, results } = dial(a);
    const far = b.lone.accept(Buffer.concat(near.written));
    feed(a, near, far.written);
    return { a, b, near, far, results, records: near.written.slice(1) };
  }

  it('complete a request once, even if it arrives one byte at a time', () => {
    const { a, b, near, far, results, records } = connected();
    feed(
      b,
      far,
      [...Buffer.concat(records)].map((byte) => Uint8Array.of(byte)),
    );
    feed(a, near, far.written.slice(1));
    expect([results, b.delivered, near.closed, far.closed]).toEqual([['run'], ['run'], true, true]);
  });

  it('never reach a handler of the same, a restarted or another member', () => {
    const { b, near, records } = connected();
    for (const target of [b, node('b', 3), node('c', 4), node('a', 5)]) {
      const stream = target.lone.accept(near.written[0] as Uint8Array);
      feed(target, stream, records);
      expect([target.delivered, stream.closed]).toEqual([[], true]);
    }
  });

  it('are closed if a record is repeated or reflected', () => {
    const { a, b, near, far, results, records } = connected();
    feed(b, far, [...records.slice(0, 2), ...records.slice(1)]);
    feed(a, near, records);
    expect([b.delivered, far.closed, results]).toEqual([[], true, ['ERR_DIRECT_INTERRUPTED']]);
  });

  it('are closed without a reply if they start with the reserved frame type', () => {
    const { lone } = node('b', 2);
    const frame = { type: 5, from: 'a', to: 'b', nonce: new Uint8Array(NONCE_BYTES), topic: 't' };
    expect(lone.accept(frameInPing(frame, '', 0))).toMatchObject({ written: [], closed: true });
  });

  it('do not answer a later request', () => {
    const { a, b, far, records } = connected();
    feed(b, far, records);
    const later = dial(a);
    feed(a, later.near, far.written);
    expect(later.results).toEqual(['ERR_DIRECT_UNREACHABLE']);
  });
});
