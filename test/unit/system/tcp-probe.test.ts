import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { probePort } from '../../../src/system/tcp-probe.ts';

describe('a TCP probe', () => {
  it('distinguishes a listening port from one that has been closed', async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const place = { ip: '127.0.0.1', port: (server.address() as AddressInfo).port };
    expect(await probePort(place, 5_000)).toBe('accepts');
    await new Promise((resolve) => server.close(resolve));
    expect(await probePort(place, 5_000)).toBe('refused');
  });

  it('reports no response if the host is unreachable', async () => {
    expect(await probePort({ ip: '255.255.255.255', port: 7946 }, 5_000)).toBe('silent');
  });
});
