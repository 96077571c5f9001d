import { type AddressInfo, createServer } from 'node:net';
import { expect, it, vi } from 'vitest';
import { startHttp } from '../../../../src/agent/start/servers.ts';
import { has } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';
import { FakeBackend } from '../../servers/http/harness.ts';

function context(port: number, listener: { listener?: unknown } = {}) {
  const logged: string[] = [];
  const config = {
    http: { host: '127.0.0.1', port, hosts: [], token: '' },
    rpcOthers: 'use',
    rpcAuth: '',
  };
  const parts = {
    log: { write: (level: string, _source: string, text: string) => logged.push(`${level} ${text}`) },
    config: () => config,
    metrics: listener,
    processHost: {},
  };
  return { logged, parts: parts as unknown as Parameters<typeof startHttp>[0] };
}

it('a port in use does not stop the agent, is logged once, and is bound as soon as it is free', async () => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  const { port } = other.address() as AddressInfo;
  const { logged, parts } = context(port);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const http = startHttp(parts, new FakeBackend());
  try {
    await until(() => logged.length === 1);
    expect(logged[0]).toMatch(
      new RegExp(
        `^WARN HTTP cannot listen at 127\\.0\\.0\\.1:${port}: address already in use${has('/proc') ? ' \\(by process \\d+' : ';'}`,
      ),
    );
    await until(() => vi.getTimerCount() > 0);
    vi.advanceTimersToNextTimer();
    await until(() => vi.getTimerCount() > 0);
    expect(logged).toHaveLength(1);
    await new Promise((resolve) => other.close(resolve));
    vi.advanceTimersToNextTimer();
    await until(() => logged.length === 2);
    expect(logged[1]).toBe(`INFO HTTP server listening on http://127.0.0.1:${port}/`);
    expect(http.counters.size).toBe(0);
  } finally {
    vi.useRealTimers();
    await http.close();
  }
});

it('the HTTP server subscribes to metrics after it has loaded', async () => {
  const hub: { listener?: unknown } = {};
  const { logged, parts } = context(0, hub);
  const http = startHttp(parts, new FakeBackend());
  await until(() => logged.length === 1);
  expect(hub.listener).toBeDefined();
  await http.close();
});
