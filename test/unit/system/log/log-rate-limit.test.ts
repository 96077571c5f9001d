import { describe, expect, it } from 'vitest';
import type { TraceRecord } from '../../../../src/base/trace.ts';
import { LogRateLimiter } from '../../../../src/system/log/log-rate-limit.ts';

const complaint = (text: string): TraceRecord => ({
  level: 'ERR',
  source: 'serf',
  message: 'Error decoding',
  text,
});

describe('LogRateLimiter', () => {
  it('logs 20 errors of one kind per window and counts the rest', () => {
    const flood = new LogRateLimiter();
    const written = Array.from({ length: 100 }, (_, i) => flood.admits(i, complaint(`nr ${i}`))).filter(
      Boolean,
    );
    expect(written).toHaveLength(20);
    expect(flood.takeSuppressed(9_999)).toEqual([]);
    expect(flood.takeSuppressed(10_000)).toEqual([{ record: complaint('nr 0'), count: 80 }]);
    expect(flood.takeSuppressed(30_000)).toEqual([]);
    expect(flood.admits(10_001, complaint('again'))).toBe(true);
  });

  it('limits each kind of message separately', () => {
    const flood = new LogRateLimiter();
    for (let i = 0; i < 100; i += 1) flood.admits(0, complaint('x'));
    expect(flood.admits(0, { level: 'ERR', source: 'serf', message: 'Another', text: 'y' })).toBe(true);
    expect(flood.admits(0, { level: 'ERR', source: 'agent.ipc', message: 'bad request' })).toBe(true);
  });

  it('logs every message at a low rate', () => {
    const flood = new LogRateLimiter();
    for (let i = 0; i < 200; i += 1) expect(flood.admits(i * 1000, complaint('x'))).toBe(true);
  });

  it('limits the log lines for short-lived client connections', () => {
    const flood = new LogRateLimiter();
    const visit = (port: number): TraceRecord => {
      return { level: 'DEBUG', source: 'agent.ipc', message: `Accepted client: 127.0.0.1:${port}` };
    };
    const written = Array.from({ length: 5_000 }, (_, port) => flood.admits(port, visit(port)));
    expect(written.filter(Boolean)).toHaveLength(1_000);
    expect(flood.admits(0, { level: 'INFO', source: 'agent.ipc', message: 'Graceful leave triggered' })).toBe(
      true,
    );
    expect(flood.takeSuppressed(10_000)).toEqual([{ record: visit(0), count: 4_000 }]);
  });

  it('member events are logged in full until the flood lasts too long', () => {
    const flood = new LogRateLimiter();
    const told = { level: 'INFO', source: 'serf', message: 'EventMemberJoin' } as const;
    const join: TraceRecord = { ...told, text: 'EventMemberJoin: a' };
    const written = (now: number, count: number): number =>
      Array.from({ length: count }, () => flood.admits(now, join)).filter(Boolean).length;
    expect(written(0, 5_000)).toBe(5_000);
    expect(written(1, 100_000)).toBe(5_000);
    expect(flood.takeSuppressed(10_000)).toEqual([{ record: join, count: 95_000 }]);
    expect(written(10_001, 5_000)).toBe(1_000);
    flood.takeSuppressed(20_001);
    expect(written(3_600_000, 20_000)).toBe(10_000);
  });
});
