import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { probeServer } from '../../../../../src/features/checks/probes/server.ts';

const REQUEST = { path: '/health', host: 'shop.example', isTls: false, timeoutMs: 5_000 };
const NEVER = AbortSignal.any([]);

async function listen(respond: (socket: Socket) => void) {
  const requests: string[] = [];
  const server = createServer((socket) => {
    socket
      .on('error', () => undefined)
      .once('data', (bytes) => {
        requests.push(bytes.toString());
        respond(socket);
      });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { server, requests, address: { ip: '127.0.0.1', port: (server.address() as AddressInfo).port } };
}

it.each([
  ['HTTP/1.0 200 OK\r\n\r\n', 'answered'],
  ['HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n', 'answered'],
  ['HTTP/1.1 502 Bad Gateway\r\n\r\n', 'error'],
  ['SSH-2.0\r\n', 'garbled'],
  ['', 'garbled'],
])('takes the response %j for %s', async (response, outcome) => {
  const { address, requests } = await listen((socket) => socket.end(response));
  expect((await probeServer(address, REQUEST, NEVER)).outcome).toBe(outcome);
  expect(requests).toEqual([expect.stringMatching(/^GET \/health HTTP\/1.1\r\n.*Host: shop.example\r\n/s)]);
});

it.each([
  [302, undefined],
  [400, 400],
  [500, undefined],
])('reports the status %i as the denial %s', async (status, denial) => {
  const { address } = await listen((socket) => socket.end(`HTTP/1.0 ${status} X\r\n\r\n`));
  expect((await probeServer(address, REQUEST, NEVER)).denial).toBe(denial);
});

it('ends at the timeout of the check if the server hangs', async () => {
  const { address } = await listen(() => undefined);
  expect((await probeServer(address, { ...REQUEST, timeoutMs: 50 }, NEVER)).text).toContain(
    'no answer within',
  );
});

it('begins with a TLS handshake for a check with https', async () => {
  const { address, requests } = await listen((socket) => socket.end());
  expect((await probeServer(address, { ...REQUEST, isTls: true }, NEVER)).outcome).toBe('garbled');
  expect(requests[0]?.startsWith('\x16\x03')).toBe(true);
});

it.each([undefined, { ...REQUEST, host: 'a\r\nX: y' }, { ...REQUEST, path: '/ HTTP/1.0' }])(
  'only connects for the request %j',
  async (request) => {
    const { address } = await listen((socket) => socket.end('HTTP/1.1 500 Error\r\n\r\n'));
    expect((await probeServer(address, request, NEVER)).outcome).toBe('answered');
  },
);

it('reports a refused connection', async () => {
  const { address, server } = await listen(() => undefined);
  await once(server.close(), 'close');
  expect((await probeServer(address, REQUEST, NEVER)).outcome).toBe('refused');
});
