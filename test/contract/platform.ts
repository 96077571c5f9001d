import { describe, expect, it, onTestFinished } from 'vitest';
import * as s from '../../src/api/schema.ts';
import { bytesOfText, textOfBytes } from '../../src/base/bytes.ts';
import { NodeHandle } from '../../src/runtime/node-handle.ts';
import type { Platform } from '../../src/runtime/platform.ts';
import { sleep } from '../../src/system/platform/clock.ts';
import { Driver } from '../../src/system/platform/driver.ts';
import { Stores } from '../../src/system/platform/stores.ts';
import { TEXT, Topics } from '../../src/system/platform/topics.ts';
import { needs } from '../support/machine.ts';

/** Provides real or simulated hosts, and advances their time. */
export interface PlatformLab {
  /** Creates a process on a new host. */
  create(): {
    readonly platform: Platform;
    readonly ip: string;
    readonly port: number;
    readonly stateDir: string;
  };
  /** Advances time until `work` has settled. */
  finish<T>(work: Promise<T>): Promise<T>;
  /** Stalls the process for `ms`. An input arrives during the stall, and is delivered to `onInput`. */
  stall(platform: Platform, ms: number, onInput: () => void): Promise<void>;
}

const LIVE = new AbortController().signal;
const ECHO = { echo: { request: s.object({ n: s.count }), reply: s.object({ n: s.count }) } };

/** Tests the behavior on which features rely. Both the real and the simulated platform must pass. */
export function platformContract(name: string, createLab: () => PlatformLab): void {
  describe(`the ${name} platform`, () => {
    describe('clock', () => clockContract(createLab));
    describe('disk', () => diskContract(createLab));
    describe('topics', () => topicsContract(createLab));
  });
}

function clockContract(createLab: () => PlatformLab): void {
  it('calls back only after the caller and its promise callbacks, in order, and not after a cancellation', async () => {
    const lab = createLab();
    const { clock } = lab.create().platform;
    const order: string[] = [];
    clock.after(0, () => order.push('timer'));
    clock.after(0, () => order.push('cancelled'))();
    clock.soon(() => order.push('first'));
    clock.soon(() => order.push('second'));
    void Promise.resolve().then(() => order.push('promise'));
    order.push('caller');
    await lab.finish(sleep(clock, 100));
    expect(order.filter((step) => step !== 'timer')).toEqual(['caller', 'promise', 'first', 'second']);
    expect(order.indexOf('timer')).toBeGreaterThan(1);
  });

  // Without `/proc`, the uptime advances in whole seconds.
  it('advances all clocks while a timer waits', needs('/proc'), async () => {
    const lab = createLab();
    const { clock } = lab.create().platform;
    const read = () => [clock.now(), clock.hostNow(), clock.wall(), clock.uptime()];
    const before = read();
    await lab.finish(sleep(clock, 60));
    for (const [index, after] of read().entries()) expect(after - before[index]).toBeGreaterThan(40);
  });

  it('delivers the input that arrived during a stall before an expired timer', async () => {
    const lab = createLab();
    const { platform } = lab.create();
    const order: string[] = [];
    await lab.stall(platform, 200, () => order.push('input'));
    await lab.finish(sleep(platform.clock, 10).then(() => order.push('timeout')));
    expect(order).toEqual(['input', 'timeout']);
  });

  it('ticks a driven state machine at its deadlines until the driver stops', async () => {
    const lab = createLab();
    const { clock } = lab.create().platform;
    let dueAt = Number.POSITIVE_INFINITY;
    let ticks = 0;
    const tick = (now: number): void => {
      if (now < dueAt) return;
      ticks += 1;
      dueAt = now + 5;
      if (ticks === 3) driver.stop();
    };
    const driver = new Driver(clock, { tick, nextDeadline: () => dueAt });
    driver.run((now) => {
      dueAt = now + 5;
    });
    while (!driver.isStopped) await lab.finish(sleep(clock, 10));
    await lab.finish(sleep(clock, 30));
    expect(ticks).toBe(3);
  });
}

function diskContract(createLab: () => PlatformLab): void {
  function open() {
    const lab = createLab();
    const { platform, stateDir } = lab.create();
    const disk = platform.disk(stateDir);
    const read = (name: string) => {
      const bytes = disk.read(name);
      return bytes && textOfBytes(bytes);
    };
    return { lab, clock: platform.clock, disk, read };
  }

  it('writes, lists, moves and removes files asynchronously', async () => {
    const { lab, disk, read } = open();
    expect(disk.list('runs')).toEqual([]);
    const written = disk.write('runs/a', bytesOfText('one'), LIVE);
    expect(read('runs/a')).toBeUndefined();
    await lab.finish(written);
    await lab.finish(disk.sync());
    expect([read('runs/a'), disk.list('runs'), disk.list('.')]).toEqual(['one', ['a'], ['runs']]);
    await lab.finish(disk.move('runs', 'old/runs'));
    expect([read('runs/a'), read('old/runs/a')]).toEqual([undefined, 'one']);
    await lab.finish(disk.remove('old/runs/a'));
    await lab.finish(disk.remove('missing/file'));
    expect(read('old/runs/a')).toBeUndefined();
  });

  it('keeps the old content if the write is aborted before the rename', async () => {
    const { lab, disk, read } = open();
    await lab.finish(disk.write('a', bytesOfText('old'), LIVE));
    const closed = new AbortController();
    const written = disk.write('a', bytesOfText('new'), closed.signal);
    closed.abort();
    await expect(lab.finish(written)).rejects.toThrow();
    expect([read('a'), disk.list('.')]).toEqual(['old', ['a']]);
  });

  it('stores the latest of several values, and settles the saves in order', async () => {
    const { lab, clock, disk } = open();
    let n = 0;
    const report = { what: 'state', subject: 'the number', consequence: '', ifUnreadable: '' };
    const spec = {
      ...report,
      file: 'n.json',
      restartKey: 'n',
      parse: (json: unknown) => json,
      current: () => ({ n }),
    };
    const openStore = () => new Stores({ clock, disk, inherited: undefined, warn() {} }).open(spec);
    const store = openStore();
    const order: number[] = [];
    const saves = [];
    for (const value of [1, 2, 3]) {
      n = value;
      saves.push(store.save().then(() => order.push(value)));
      await Promise.resolve();
    }
    await lab.finish(Promise.all(saves));
    expect([order, openStore().initial]).toEqual([[1, 2, 3], { n: 3 }]);
  });
}

function topicsContract(createLab: () => PlatformLab): void {
  async function pair() {
    const lab = createLab();
    const start = async (nodeName: string) => {
      const { platform, ip, port } = lab.create();
      const cluster = await lab.finish(NodeHandle.start(platform, { nodeName, bind: { ip, port } }));
      onTestFinished(() => lab.finish(cluster.shutdown()));
      return { cluster, clock: platform.clock, topics: new Topics(cluster.direct) };
    };
    const [a, b] = [await start('a'), await start('b')];
    await lab.finish(a.cluster.join([`${b.cluster.bindAddress.ip}:${b.cluster.bindAddress.port}`]));
    const runUntil = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) await lab.finish(sleep(a.clock, 5));
    };
    await runUntil(() => a.topics.support('b') === 'yes');
    return { lab, a, b, runUntil };
  }

  it("delivers a member's messages to itself after `send` has returned, in order", async () => {
    const { a, runUntil } = await pair();
    const order: string[] = [];
    const topic = a.topics.datagrams('note', TEXT);
    topic.listen((from, text) => {
      if (text === 'one') topic.send('a', 'three');
      order.push(`${text} from ${from}`);
    });
    topic.send('a', 'one');
    topic.send('a', 'two');
    order.push('sent');
    await runUntil(() => order.length === 4);
    expect(order).toEqual(['sent', 'one from a', 'two from a', 'three from a']);
  });

  it('delivers valid datagrams to another member, and counts invalid ones', async () => {
    const { a, b, runUntil } = await pair();
    const received: unknown[] = [];
    b.topics.datagrams('n', ECHO.echo.request).listen((from, message) => received.push([from, message]));
    a.topics.datagrams('n', TEXT).send('b', '{"n": "one"}');
    a.topics.datagrams('n', ECHO.echo.request).send('b', { n: 2 });
    await runUntil(() => received.length > 0 && b.topics.counters.values.size > 0);
    expect(received).toEqual([['a', { n: 2 }]]);
    expect([...b.topics.counters.values]).toEqual([['drop:direct-message', 1]]);
  });

  it.each(['a', 'b'] as const)('answers a request from a to %s asynchronously', async (member) => {
    const members = await pair();
    let isServed = false;
    members[member].topics.requests(ECHO).serve('echo', (_from, { n }) => {
      isServed = true;
      return { n: n + 1 };
    });
    const reply = members.a.topics.requests(ECHO).ask(member, 'echo', { n: 1 }, { timeoutMs: 30_000 });
    expect(isServed).toBe(false);
    expect(await members.lab.finish(reply)).toEqual({ n: 2 });
  });

  it('rejects an unknown topic, an invalid request and an invalid reply', async () => {
    const { lab, a, b } = await pair();
    const ask = (n: number) =>
      lab.finish(a.topics.requests(ECHO).ask('b', 'echo', { n }, { timeoutMs: 30_000 }));
    await expect(ask(1)).rejects.toMatchObject({ code: 'ERR_DIRECT_TOPIC' });
    b.topics.requests(ECHO).serve('echo', () => ({ n: -1 }));
    await expect(ask(-1)).rejects.toThrow("A message from a on topic 'echo' is invalid");
    await expect(ask(1)).rejects.toMatchObject({ code: 'ERR_DIRECT_MESSAGE' });
  });
}
