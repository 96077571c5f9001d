import { once } from 'node:events';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { folderOfTest } from '../../../../support/folder.ts';
import { RawClient, rig } from '../harness.ts';

const EVENT = { Name: 'deploy', Payload: null, Coalesce: false };
const refusal = (Seq) => ({ Error: 'Agent is restarting', Seq });
const NOTICE = refusal(0xffff_ffff);

async function start(options = {}) {
  const { server, backend, address } = await rig(options);
  const client = await RawClient.connect(address);
  const finish = () => {
    server.releaseAddresses();
    return server.close();
  };
  onTestFinished(finish);
  const ending = once(client.socket, 'close').then(
    () => 'closed',
    ({ code }) => code,
  );
  return { server, client, finish, ending, userEvent: vi.spyOn(backend, 'userEvent') };
}

describe('a client that has not asked for the restart notice', () => {
  it('gets a reset and no header for its next request on TCP', async () => {
    const { server, client, ending, userEvent } = await start();
    await client.handshake();
    await server.retire();
    expect(await client.ask('event', 1, EVENT)).toEqual([]);
    expect(await ending).toBe('ECONNRESET');
    expect(userEvent).not.toHaveBeenCalled();
  });

  it('can poll the members until its connection is closed, without a reset', async () => {
    const { server, client, finish, ending } = await start();
    await client.handshake();
    await server.retire();
    client.socket.cork();
    client.send('members', 1);
    // Nagle's algorithm can delay a request's body until after the handover.
    client.send('members-filtered', 2);
    client.socket.uncork();
    expect(await client.read(2)).toEqual([{ Error: '', Seq: 1 }, { Members: expect.any(Array) }]);
    await finish();
    expect(await ending).toBe('closed');
  });

  it('gets a reset for a refused change of tags', async () => {
    const { server, client, ending } = await start();
    await client.handshake();
    await server.retire();
    expect(await client.ask('tags', 1, {})).toEqual([]);
    expect(await ending).toBe('ECONNRESET');
  });

  it('gets the notice and an error for its handshake, and no connection for a further request', async () => {
    const { server, client } = await start();
    await server.retire();
    client.send('handshake', 0, { Version: 1 });
    expect(await client.rest()).toEqual([NOTICE, refusal(0)]);
  });

  it.each([
    ['handshake', 100, { Version: 1 }, 'ECONNRESET'],
    ['handshake', 1_000, { Version: 1 }, 'closed'],
    ['event', 1_000, EVENT, 'ECONNRESET'],
    ['event', 3_000, EVENT, 'closed'],
    ['stream', 0, { Type: '*' }, 'closed'],
    ['tags', 0, {}, 'closed'],
  ])('is disconnected after %s and a pause of %i ms', async (command, pauseMs, body, expected) => {
    const { server, client, finish, ending } = await start();
    const sentAt = performance.now();
    const now = vi.spyOn(performance, 'now').mockReturnValue(sentAt);
    onTestFinished(() => now.mockRestore());
    if (command !== 'handshake') await client.handshake();
    await client.ask(command, 1, body);
    now.mockReturnValue(sentAt + pauseMs);
    await server.retire();
    await finish();
    expect([await ending, await client.rest()]).toEqual([expected, []]);
  });

  it('gets a reset if a restart of the service interrupts its request', async () => {
    const { server, client, ending, userEvent } = await start();
    await client.handshake();
    userEvent.mockImplementation(() => server.close({ isRestart: true }));
    expect(await client.ask('event', 1, EVENT)).toEqual([]);
    expect(await ending).toBe('ECONNRESET');
  });

  it('gets the notice, and an error for each request, on the socket', async () => {
    const { server, client, userEvent } = await start({ listeners: [{ path: join(folderOfTest(), 's') }] });
    await client.handshake();
    await server.retire();
    for (const seq of [1, 2]) client.send('event', seq, EVENT);
    expect(await client.read(3)).toEqual([NOTICE, refusal(1), refusal(2)]);
    expect(userEvent).not.toHaveBeenCalled();
  });
});
