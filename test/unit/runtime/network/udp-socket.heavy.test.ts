import { spawnSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { Counters } from '../../../../src/base/counters.ts';
import { UdpSocket } from '../../../../src/runtime/network/udp-socket.ts';
import { loopback, needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';

const IP = loopback('127.83.3.1');
const SENT = 4_000;

it(
  'counts datagrams that the kernel dropped because its buffer was full',
  needs('/proc', { program: 'bash' }),
  async () => {
    const counters = new Counters();
    const socket = await UdpSocket.bind(IP, 0, 'v4', counters);
    onTestFinished(() => socket.close());
    let read = 0;
    socket.deliver({
      datagram: () => {
        read += 1;
      },
      undeliverable: () => undefined,
    });
    // spawnSync blocks the event loop, so the socket is not read during the flood.
    const flood = `exec >/dev/udp/${IP}/${socket.port}; for ((i = 0; i < ${SENT}; i++)); do printf %1000s; done`;
    spawnSync('bash', ['-c', flood]);
    await until(() => counters.values.has('drop:receive-buffer'));
    // After a stall, the drops are counted before the buffer has been read to its end.
    await expect.poll(() => read).toBe(SENT - (counters.values.get('drop:receive-buffer') ?? 0));
  },
);
