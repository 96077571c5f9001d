import { Socket } from 'node:net';
import { expect, it, vi } from 'vitest';
import { Connection } from '../../../../../src/servers/rpc/client/connection.ts';
import { encodeFrame } from '../../../../../src/servers/rpc/wire/codec.ts';
import { holdTimers } from '../../../../support/held-timers.ts';

it('reads a waiting reply although the timer fires first, as it does after a blocked event loop', async () => {
  const timers = holdTimers(60_000);
  const socket = new Socket();
  vi.spyOn(socket, 'write').mockReturnValue(true);
  const connection = new Connection(socket);
  const answer = connection.request('event', 1n, {}, 60_000);
  await timers.expire();
  socket.emit('data', encodeFrame({ Error: '', Seq: 1 }));
  expect(await answer).toMatchObject({ error: '' });
  await connection.close();
});
