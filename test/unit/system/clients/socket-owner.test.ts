import { spawn } from 'node:child_process';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { peerUser } from '../../../../src/system/clients/socket-owner.ts';
import { needs, OWN_UID, skipWithout } from '../../../support/machine.ts';

const uid = OWN_UID;
const NOBODY = 65_534;

const closing: (() => void)[] = [];
afterEach(() => {
  for (const close of closing.splice(0)) close();
});

/** Starts a server. Returns its port and a promise of the first accepted connection. */
async function listen(host: string): Promise<{ readonly port: number; readonly accepted: Promise<Socket> }> {
  const server: Server = createServer({ allowHalfOpen: true });
  const accepted = new Promise<Socket>((resolve) => server.once('connection', resolve));
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  closing.push(() => server.close());
  void accepted.then((socket) => closing.push(() => socket.destroy()));
  return { port: (server.address() as { port: number }).port, accepted };
}

describe('the user of a TCP peer', needs('/proc'), () => {
  it.each([
    ['IPv4', '127.0.0.1', '127.0.0.1'],
    ['an IPv4 client of an IPv6 server', '::', '127.0.0.1'],
    ['IPv6', '::1', '::1'],
  ])('is identified on both sides: %s', async (_what, bound, host) => {
    if (bound.includes(':')) skipWithout('IPv6');
    const { port, accepted } = await listen(bound);
    const client = connect(port, host);
    closing.push(() => client.destroy());
    expect(await peerUser(await accepted)).toBe(uid);
    expect(await peerUser(client)).toBe(uid);
  });

  it("is unknown after the peer has closed its socket, regardless of the kernel's socket table", async () => {
    const { port, accepted } = await listen('127.0.0.1');
    const client = connect(port, '127.0.0.1');
    const socket = await accepted;
    const ended = new Promise((resolve) => socket.once('end', resolve));
    socket.resume();
    await new Promise((resolve) => client.destroy().once('close', resolve));
    await ended;
    expect(await peerUser(socket)).toBeUndefined();
  });

  it('is identified if the peer runs as another local user', needs('root'), async () => {
    const { port, accepted } = await listen('127.0.0.1');
    const code = `require('node:net').connect(${port}, '127.0.0.1')`;
    const child = spawn(process.execPath, ['-e', code], { uid: NOBODY, gid: NOBODY, cwd: '/' });
    closing.push(() => child.kill());
    expect(await peerUser(await accepted)).toBe(NOBODY);
  });
});
