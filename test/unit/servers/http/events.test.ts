import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import { describe, expect, it, vi } from 'vitest';
import type { HistoryType } from '../../../../src/api/history.ts';
import { Journal } from '../../../../src/runtime/history/journal.ts';
import { eventList, streamEvents } from '../../../../src/servers/http/events.ts';
import { until } from '../../../support/until.ts';
import { rig } from './harness.ts';

type Rig = Awaited<ReturnType<typeof rig>>;

const note = ({ backend }: Rig, type: HistoryType, node: string): number =>
  backend.history.add({ type, node }).id;

async function listed(rigged: Rig, search = ''): Promise<string[]> {
  const { text } = await rigged.get(`/v1/events${search}`);
  return JSON.parse(text).events.map(({ type, node }: { type: string; node: string }) => `${type} ${node}`);
}

/** A live stream: what has come until now, without signs of life. */
function follow(rigged: Rig, search = '', headers = '') {
  const { socket, rest } = rigged.raw(
    `GET /v1/events${search} HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n${headers}\r\n`,
  );
  let text = '';
  socket.on('data', (chunk) => {
    text += chunk;
  });
  return {
    socket,
    rest,
    has: (part: string) => until(() => text.includes(part)),
    /** Kinds and members of all messages. */
    get seen(): string[] {
      return [...text.matchAll(/^data: (.*)$/gm)].map(([, json = '']) => {
        const { type, node, after } = JSON.parse(json);
        return after === undefined ? `${type} ${node}` : 'gap';
      });
    },
  };
}

describe('the list of events', () => {
  it('has the entries that a request asks for, oldest first', async () => {
    await using rigged = await rig();
    const first = note(rigged, 'join', 'a');
    note(rigged, 'join', 'b');
    note(rigged, 'failed', 'a');
    expect(await listed(rigged)).toEqual(['join a', 'join b', 'failed a']);
    expect(await listed(rigged, '?node=a')).toEqual(['join a', 'failed a']);
    expect(await listed(rigged, '?type=failed,leave')).toEqual(['failed a']);
    expect(await listed(rigged, '?limit=2')).toEqual(['join b', 'failed a']);
    expect(await listed(rigged, `?after=${first}&type=join`)).toEqual(['join b']);
    expect(await listed(rigged, '?since=1h')).toHaveLength(3);
    expect(await listed(rigged, '?since=2999-01-01T00:00:00Z')).toEqual([]);
    expect(await listed(rigged, '?type=failed&type=join')).toEqual(['join a', 'join b']);
    expect(await listed(rigged, '?type=&node=&since=&limit=')).toHaveLength(3);
  });

  it.each([
    ['type=nonsense', 'use one or more of start, stop'],
    ['since=yesterday', 'or a duration before now'],
    ['since=-2h', 'or a duration before now'],
    ['since=9999999999999h', 'or a duration before now'],
    ['after=-1', 'a whole number'],
    ['limit=1e3', 'a whole number'],
  ])('?%s is refused, and it says what to write', async (search, next) => {
    await using rigged = await rig();
    const { status, text } = await rigged.get(`/v1/events?${search}`);
    expect([status, JSON.parse(text).error]).toEqual([400, expect.stringContaining(next)]);
  });
});

describe('live events', () => {
  it('give a quiet client an id from which it resumes', async () => {
    await using rigged = await rig();
    const id = note(rigged, 'failed', 'a');
    const first = follow(rigged, '?type=join');
    await first.has(`id: ${id}\n\n`);
    first.socket.destroy();
    note(rigged, 'join', 'b');
    await follow(rigged, '?type=join', `Last-Event-ID: ${id}\r\n`).has('"node":"b"');
  });

  it('turn off response buffering for the HTTP/1.0 request of a plain nginx proxy_pass', async () => {
    await using rigged = await rig();
    const { socket } = rigged.raw(
      'GET /v1/events HTTP/1.0\r\nHost: 127.0.0.1\r\nConnection: close\r\nAccept: text/event-stream\r\n\r\n',
    );
    const head = await new Promise((resolve) => socket.once('data', resolve));
    expect(head).toMatch(/^HTTP\/1.1 200 .*\r\nx-accel-buffering: no\r\n/s);
  });

  it('are not subscribed to for a client that disconnected before it was authorized', async () => {
    let know: (mayRead: boolean) => void = () => undefined;
    const mayRead = vi.fn(() => new Promise<boolean>((resolve) => (know = resolve)));
    await using rigged = await rig({ mayRead });
    const following = vi.spyOn(rigged.backend.history, 'follow');
    const gone = follow(rigged);
    await until(() => mayRead.mock.calls.length === 1);
    gone.socket.destroy();
    await until(() => rigged.server.clients === 0);
    know(true);
    const there = follow(rigged);
    await until(() => mayRead.mock.calls.length === 2);
    know(true);
    await there.has('200 OK');
    expect(following).toHaveBeenCalledTimes(1);
  });

  it('begin with those after the one that is named, and miss none that come meanwhile', async () => {
    await using rigged = await rig();
    const known = note(rigged, 'join', 'a');
    note(rigged, 'join', 'b');
    const stream = follow(rigged, `?after=${known}`);
    await stream.has('"b"');
    note(rigged, 'failed', 'a');
    await stream.has('failed');
    expect(stream.seen).toEqual(['join b', 'failed a']);
  });

  it('resume after the last event that a browser saw, and mark gaps', async () => {
    await using rigged = await rig();
    const known = note(rigged, 'join', 'a');
    for (let count = 0; count < 500; count += 1) note(rigged, 'event', `b${count}`);
    const stream = follow(rigged, '?after=1', `Last-Event-ID: ${known}\r\n`);
    await stream.has('b499');
    expect([stream.seen[0], stream.seen.at(-1)]).toEqual(['gap', 'event b499']);
    expect(stream.seen.length).toBeLessThan(500);
  });

  it('reach a client that saw later events before the clock was set back', async () => {
    await using rigged = await rig();
    const last = note(rigged, 'join', 'a');
    const stream = follow(rigged, `?after=${last + 3_600_000}`);
    await stream.has('gap');
    note(rigged, 'join', 'b');
    await stream.has('"b"');
    expect(stream.seen).toEqual(['gap', 'join b']);
  });

  it('include only new events if no starting point is given', async () => {
    await using rigged = await rig();
    note(rigged, 'join', 'a');
    const stream = follow(rigged);
    await stream.has('\n:\n');
    note(rigged, 'join', 'b');
    await stream.has('"b"');
    expect(stream.seen).toEqual(['join b']);
  });

  it('are all delivered to a slow client', async () => {
    await using rigged = await rig();
    const stream = follow(rigged, '?type=failed');
    await stream.has('\n:\n');
    for (let count = 0; count < 1_200; count += 1) note(rigged, 'event', `e${count}`);
    note(rigged, 'failed', 'a');
    await stream.has('failed');
    note(rigged, 'failed', 'b');
    await stream.has('"b"');
    expect(stream.seen).toEqual(['failed a', 'failed b']);
  });

  it('end with the server, and cost nothing once the client is gone', async () => {
    await using rigged = await rig();
    const gone = follow(rigged);
    await gone.has('\n:\n');
    gone.socket.destroy();
    await until(() => rigged.server.clients === 0);
    const stream = follow(rigged);
    await stream.has('\n:\n');
    await rigged.server.close();
    expect(await stream.rest).toContain('text/event-stream');
    expect(rigged.errors).toEqual([]);
  });
});

it.each([1_000, 1_001])('without a limit, the newest 1000 of %i entries are listed', (count) => {
  const history = new Journal({ entries: 100_000, ageMs: 1e9 });
  for (let i = 1; i <= count; i += 1) history.add({ type: 'join', node: `m${i}` });
  const { events } = eventList(history, {});
  expect([events.length, events.at(-1)?.node]).toEqual([1_000, `m${count}`]);
});

it.each([1_000, 1_001])(
  'a stream buffers 1000 of %i entries while its client does not read',
  async (count) => {
    const history = new Journal({ entries: 10, ageMs: 1e9 });
    const following = vi.spyOn(history, 'follow');
    const response = Object.assign(new EventEmitter(), { writeHead() {}, write: () => false });
    const streaming = streamEvents(response as unknown as ServerResponse, history, {});
    for (let i = 0; i < count; i += 1) history.add({ type: 'join', node: `m${i}` });
    expect(following.mock.results[0]?.value.dropped).toBe(count - 1_000);
    response.emit('close');
    await streaming;
  },
);
