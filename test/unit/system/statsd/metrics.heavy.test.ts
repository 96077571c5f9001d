import { createSocket, Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { MetricsHub, type MetricsSink, metricLine } from '../../../../src/system/statsd/hub.ts';
import { MetricsSender } from '../../../../src/system/statsd/sender.ts';
import { startMetrics } from '../../../../src/system/statsd/start.ts';
import { holdTimers } from '../../../support/held-timers.ts';

const lookup = (host: string) => Promise.resolve(host);

describe('a metric line', () => {
  it('has the key, the value with six decimals and the kind, as of Serf', () => {
    expect(metricLine('serf.member.join', 1, 'c', 'h')).toBe('serf-agent.serf.member.join:1.000000|c\n');
    expect(metricLine('memberlist.gossip', 0.0154, 'ms', 'h')).toBe(
      'serf-agent.memberlist.gossip:0.015400|ms\n',
    );
  });

  it('of a gauge has the name of the host in its key', () => {
    expect(metricLine('runtime.sys_bytes', 5, 'g', 'web-1')).toBe(
      'serf-agent.web-1.runtime.sys_bytes:5.000000|g\n',
    );
  });

  it('is one line of one key, whatever a peer calls its events', () => {
    expect(metricLine('serf.events.na me:x', 1, 'c', 'h')).toBe(
      'serf-agent.serf.events.na_me_x:1.000000|c\n',
    );
    const hostile = metricLine('serf.events.x\nother:5|c\n#@\u0007', 1, 'c', 'h');
    expect(hostile).toBe('serf-agent.serf.events.x_other_5_c____:1.000000|c\n');
    expect(metricLine('x'.repeat(5_000), 1, 'c', 'h').length).toBeLessThan(600);
  });
});

describe('the hub', () => {
  it('sends every measurement to every sink, and times what it is asked to', () => {
    const lines: string[] = [];
    const sink: MetricsSink = {
      line: (text) => void lines.push(text.trim()),
      dropped: 2,
      close: async () => undefined,
    };
    let now = 100;
    const hub = new MetricsHub([sink, sink], 'h', () => now);
    hub.count('c', 1);
    hub.sample('reeve.not-of-serf', 1);
    hub.timed('t', () => {
      now += 2.5;
    });
    expect(lines).toEqual(
      ['serf-agent.c:1.000000|c', 'serf-agent.t:2.500000|ms'].flatMap((line) => [line, line]),
    );
    expect(hub.dropped).toBe(4);
  });

  it('passes measurements to a listener unchanged, and formats no lines without a sink', () => {
    const heard: unknown[] = [];
    const hub = new MetricsHub([], 'h', () => 0);
    hub.count('before', 1);
    hub.listener = {
      count: (...told) => heard.push(told),
      sample: (...told) => heard.push(told),
      gauge: (...told) => heard.push(told),
      timed: () => undefined,
    };
    hub.count('c', 1);
    hub.timed('t', () => undefined);
    hub.gauge('g', 3);
    expect(heard).toEqual([
      ['c', 1],
      ['t', 0],
      ['g', 3],
    ]);
  });

  it('is not created unless it is configured', () => {
    const settings = { statsd: undefined, statsite: undefined, http: undefined };
    const until = new AbortController().signal;
    expect(startMetrics(settings, { hostName: () => 'h', lookup }, () => undefined, until)).toBeUndefined();
  });
});

describe('the runtime metrics', () => {
  it('are omitted while they cannot be read, for example without a free file descriptor', () => {
    vi.useFakeTimers();
    const memory = vi.spyOn(process, 'memoryUsage').mockImplementation(() => {
      throw new Error('EMFILE: too many open files, uv_resident_set_memory');
    });
    const run = new AbortController();
    const never = { hostName: () => 'h', lookup: () => new Promise<never>(() => undefined) };
    const settings = { statsite: undefined, statsd: { host: 'h', port: 1 }, http: undefined };
    try {
      startMetrics(settings, never, () => undefined, run.signal);
      expect(() => vi.advanceTimersByTime(3_000)).not.toThrow();
      expect(memory).toHaveBeenCalledTimes(3);
    } finally {
      run.abort();
      memory.mockRestore();
      vi.useRealTimers();
    }
  });
});

describe('statsd', () => {
  it('gets whole lines, many in a packet and none split', async () => {
    const server = createSocket('udp4');
    const packets: string[] = [];
    server.on('message', (bytes) => packets.push(bytes.toString()));
    server.bind(0, '127.0.0.1');
    await once(server, 'listening');
    const target = { host: '127.0.0.1', port: server.address().port };
    const sink = new MetricsSender('statsd', { target, lookup, onError: () => undefined });
    await Promise.resolve();
    const lines = Array.from({ length: 100 }, (_, i) => `serf-agent.some.counter.${i}:1.000000|c\n`);
    for (const line of lines) sink.line(line);
    await vi.waitFor(() => expect(packets.join('')).toBe(lines.join('')), 5_000);
    expect(packets.length).toBeLessThan(5);
    for (const packet of packets) expect(packet.length).toBeLessThanOrEqual(1_400);
    await sink.close();
    server.close();
    expect(sink.dropped).toBe(0);
  });

  it('gets the next packet from a new socket once the route to it has another source address', async () => {
    const server = createSocket('udp4').bind(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const target = { host: '127.0.0.1', port: server.address().port };
    const sink = new MetricsSender('statsd', { target, lookup, onError: vi.fn() });
    const send = async () => {
      sink.line('one:1.000000|c\n');
      return (await once(server, 'message'))[1].port;
    };
    const first = await send();
    expect(await send()).toBe(first);
    const moved = vi.spyOn(UdpSocket.prototype, 'address').mockReturnValue({ address: '10.8.0.1' } as never);
    onTestFinished(() => moved.mockRestore());
    const second = await send();
    expect(second).not.toBe(first);
    // The last lines are sent at the close.
    expect(await Promise.all([send(), sink.close()])).toEqual([second, undefined]);
    expect(sink.dropped).toBe(0);
  });

  it('is looked up again only while it refuses packets, also after a failed lookup', async () => {
    const server = createSocket('udp4').bind(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const reopening = holdTimers(5_000);
    const answers = vi
      .fn<(host: string) => Promise<string>>()
      .mockResolvedValueOnce('127.0.0.2')
      .mockRejectedValueOnce(new Error('no such host'))
      .mockResolvedValue('127.0.0.1');
    const onError = vi.fn();
    const target = { host: 'stats', port: server.address().port };
    const sink = new MetricsSender('statsd', { target, lookup: answers, onError });
    for (const lines of [1, 200]) {
      sink.line('refused:1.000000|c\n'.repeat(lines));
      await reopening.expire();
    }
    sink.line('moved:1.000000|c\n');
    expect(String((await once(server, 'message'))[0])).toBe('moved:1.000000|c\n');
    await sink.close();
    expect(answers).toHaveBeenCalledTimes(3);
    expect(onError).not.toHaveBeenCalled();
  });

  it('whose address does not resolve drops and counts its lines, and logs one warning', async () => {
    const told: string[] = [];
    const sink = new MetricsSender('statsd', {
      target: { host: 'nowhere', port: 8125 },
      lookup: () => Promise.reject(new Error('no such host')),
      onError: (text) => told.push(text),
    });
    for (let i = 0; i < 100; i += 1) sink.line(`key.${i}:1.000000|c\n`);
    await sink.close();
    expect(sink.dropped).toBe(100);
    expect(told).toEqual([
      'metrics: cannot send to statsd at nowhere:8125: no such host; metrics are dropped until the server is reachable',
    ]);
  });
});

describe('statsite', () => {
  it('gets lines over one connection, and again after that broke', async () => {
    let received = '';
    const sockets: Socket[] = [];
    const server = createServer((socket) => {
      sockets.push(socket);
      socket.setEncoding('utf8').on('data', (text: string) => {
        received += text;
      });
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const told: string[] = [];
    const target = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    const onTrouble = (text: string): void => void told.push(text);
    const sink = new MetricsSender('statsite', { target, lookup, onError: onTrouble, firstPauseMs: 10 });
    sink.line('a:1.000000|c\n');
    await vi.waitFor(() => expect(received).toBe('a:1.000000|c\n'), 5_000);
    sockets[0]?.destroy();
    await vi.waitFor(() => expect(sockets).toHaveLength(2), 5_000);
    sink.line('b:1.000000|c\n');
    await sink.close();
    await vi.waitFor(() => expect(received).toBe('a:1.000000|c\nb:1.000000|c\n'), 5_000);
    server.close();
    expect(told).toHaveLength(2);
    expect(told[1]).toBe('metrics: statsite is reachable again');
  });

  it('that is unreachable uses bounded memory, and dropped lines are counted', async () => {
    const target = { host: '127.0.0.1', port: 1 };
    const sink = new MetricsSender('statsite', { target, lookup, onError: () => undefined });
    const line = `${'k'.repeat(1_000)}:1.000000|c\n`;
    for (let i = 0; i < 1_000; i += 1) sink.line(line);
    expect(sink.dropped).toBeGreaterThan(700);
    expect(sink.dropped).toBeLessThan(1_000);
    await sink.close();
  });
});
