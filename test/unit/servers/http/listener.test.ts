import { connect, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { HttpListener } from '../../../../src/servers/http/listener.ts';
import { until } from '../../../support/until.ts';

const CLIENTS = 120;

it('closes many pending requests over several turns of the event loop, so that probes are answered meanwhile', async () => {
  const pending: Socket[] = [];
  const listener = await HttpListener.listen(
    { host: '127.0.0.1', port: 0, onError: () => undefined, maxClients: 2 * CLIENTS },
    {
      name: 'test',
      refusalOf: async () => undefined,
      serve: async (request) => void pending.push(request.socket),
      refusalOfError: () => undefined,
      sendRefusal: () => undefined,
    },
  );
  for (let i = 0; i < CLIENTS; i += 1) {
    const client = connect(listener.port, '127.0.0.1').on('error', () => undefined);
    client.resume().write('GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n');
  }
  await until(() => pending.length === CLIENTS);
  const open = (): number => pending.filter(({ destroyed }) => !destroyed).length;
  const closed = listener.close();
  await new Promise(setImmediate);
  expect(open()).toBeGreaterThan(0);
  await closed;
  expect(open()).toBe(0);
});
