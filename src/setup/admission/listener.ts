// The waiting host's side of an admission. Nothing that an outsider sends can end the wait or use up the code.

import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import type { Address } from '../../base/machine.ts';
import { validateKey } from '../../wire/keyring.ts';
import { bindingOf, GRANT, receive, send, TLS_OPTIONS } from './channel.ts';
import { codeFor, sharedKeyOf } from './code.ts';

/** The limits for connections that have not shown the code yet, and for those that have. */
const MAX_HANDSHAKES = 256;
const MAX_SESSIONS = 64;
/** Leaves room for the rest of the line. */
const MAX_ERROR_LENGTH = 1_500;

export const ANY_ADDRESS: readonly string[] = ['0.0.0.0', '::'];

export interface Grant {
  readonly key: Uint8Array;
  readonly label: string;
  /** Tells `admit` how the join has ended, and closes the connection. */
  report(error?: string): void;
}

export interface Wait {
  readonly bind: Address;
  readonly name: string;
  readonly signal: AbortSignal;
  listening(code: string, port: number): void;
  /** Returns the reason if the key must not be used. The wait then continues. */
  objection(grant: Grant): Promise<string | undefined>;
}

/** A new connection beyond the limit closes the oldest one, so that idle connections cannot block a member. */
class Connections {
  readonly #sockets = new Map<string, Socket>();
  readonly #limit: number;

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(socket: Socket): void {
    const peer = peerOf(socket);
    this.#sockets.set(peer, socket);
    socket.once('close', () => this.#sockets.get(peer) === socket && this.#sockets.delete(peer));
    for (const [oldest, evicted] of this.#sockets) {
      if (this.#sockets.size <= this.#limit) break;
      this.#sockets.delete(oldest);
      evicted.destroy();
    }
  }

  /** Keeps a connection open. A TLS socket stands for the TCP socket below it. */
  release(socket: Socket): void {
    this.#sockets.delete(peerOf(socket));
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }
}

function peerOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** Returns the first grant without an objection, or undefined if `signal` aborts. The port is free again afterwards. */
export async function awaitGrant(wait: Wait): Promise<Grant | undefined> {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const publicBytes = publicKey.export({ type: 'spki', format: 'der' });
  const code = codeFor(publicBytes);
  const introduce = (socket: TLSSocket): void =>
    send(socket, {
      name: wait.name,
      publicKey: encodeBase64(publicBytes),
      signature: encodeBase64(sign(null, bindingOf(socket), privateKey)),
    });

  // The server has no certificate, so a handshake without the code fails.
  const server = createServer({ ...TLS_OPTIONS, pskCallback: () => sharedKeyOf(code) });
  const handshakes = new Connections(MAX_HANDSHAKES);
  const sessions = new Connections(MAX_SESSIONS);
  server.on('connection', (socket: Socket) => handshakes.add(socket));
  const granted = new Promise<{ grant: Grant; socket: TLSSocket } | undefined>((resolve) => {
    if (wait.signal.aborted) resolve(undefined);
    wait.signal.addEventListener('abort', () => resolve(undefined));
    server.on('secureConnection', async (socket) => {
      handshakes.release(socket);
      // The next read reports an error.
      sessions.add(socket.on('error', () => {}));
      const grant = await receiveGrant(socket, introduce, wait).catch(() => undefined);
      if (grant === undefined) socket.destroySoon();
      else resolve({ grant, socket });
    });
  });
  const { ip, port } = wait.bind;
  await once(server.listen({ port, ...(!ANY_ADDRESS.includes(ip) && { host: ip }) }), 'listening');
  // A failed accept must not end the wait.
  server.on('error', () => {});
  wait.listening(code, (server.address() as AddressInfo).port);
  const accepted = await granted;
  if (accepted !== undefined) sessions.release(accepted.socket);
  server.close();
  handshakes.close();
  sessions.close();
  return accepted?.grant;
}

async function receiveGrant(
  socket: TLSSocket,
  introduce: (socket: TLSSocket) => void,
  { objection }: Wait,
): Promise<Grant | undefined> {
  introduce(socket);
  const sent = await receive(socket, GRANT);
  if (sent === undefined) return undefined;
  const key = decodeBase64(sent.key);
  validateKey(key);
  const report = (error?: string): void => {
    send(
      socket,
      error === undefined ? { isJoined: true } : { isJoined: false, error: error.slice(0, MAX_ERROR_LENGTH) },
    );
    socket.destroySoon();
  };
  const grant = { key, label: sent.label, report };
  const reason = await objection(grant);
  if (reason === undefined) return grant;
  report(reason);
  return undefined;
}
