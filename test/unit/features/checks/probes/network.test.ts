import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { shared, tcpProbe } from '../../../../../src/features/checks/probes/network.ts';
import type { CheckSpec } from '../../../../../src/features/checks/spec.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function listen(server: Server): Promise<string> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function specOf(target: string, more: Partial<CheckSpec> = {}): CheckSpec {
  return { target, timeoutMs: 5_000, warning: undefined, ...more } as CheckSpec;
}

const never = new AbortController().signal;

describe('names', () => {
  it('have one lookup in flight each, and an unanswered lookup does not block others', async () => {
    const answers = new Map<string, (address: string) => void>();
    const asked: string[] = [];
    const look = shared((host, _options, done) => {
      asked.push(host);
      answers.set(host, (address) => done(null, address, 4));
    });
    const addressOf = (host: string): Promise<unknown> =>
      new Promise((resolve) => look(host, { all: false }, (_error, address) => resolve(address)));
    const silent = [addressOf('silent.example'), addressOf('silent.example')];
    const good = addressOf('good.example');
    answers.get('good.example')?.('10.0.0.1');
    expect(await good).toBe('10.0.0.1');
    answers.get('silent.example')?.('10.0.0.2');
    expect(await Promise.all(silent)).toEqual(['10.0.0.2', '10.0.0.2']);
    void addressOf('silent.example');
    expect(asked).toEqual(['silent.example', 'good.example', 'silent.example']);
  });
});

describe('a TCP check', () => {
  it('passes where connections are accepted, and says why it fails', async () => {
    const address = await listen(createServer());
    expect(await tcpProbe(specOf(address), never)).toMatchObject({ verdict: 'passing' });
    await new Promise((resolve) => servers.splice(0)[0]?.close(resolve));
    expect(await tcpProbe(specOf(address), never)).toEqual({
      verdict: 'failing',
      text: 'connection refused',
      isRefused: true,
      output: '',
    });
    expect(await tcpProbe(specOf('nowhere.invalid:80'), never)).toMatchObject({ verdict: 'failing' });
  });
});
