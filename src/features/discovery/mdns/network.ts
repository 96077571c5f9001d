// The sockets of multicast DNS.

import { createSocket, type Socket } from 'node:dgram';
import { CodedError } from '../../../base/errors.ts';
import type { Address } from '../../../base/machine.ts';
import { addressesOf } from '../../../runtime/network/interfaces.ts';

export type Family = 'IPv4' | 'IPv6';

export const GROUPS: Readonly<Record<Family, Address>> = {
  IPv4: { ip: '224.0.0.251', port: 5353 },
  IPv6: { ip: 'ff02::fb', port: 5353 },
};

/** Receives one datagram. The bytes are valid only during the call. */
export type Receive = (from: Address, bytes: Uint8Array) => void;

export interface MdnsSocket {
  send(to: Address, bytes: Uint8Array): Promise<void>;
  /** Stops delivering datagrams immediately, and resolves when the port is free. */
  close(): Promise<void>;
}

/** The socket operations that discovery uses; tests replace them. Both methods reject with the system's error. */
export interface MdnsNetwork {
  /** Receives from the family's multicast group, sharing the port with other programs on this host. */
  listen(family: Family, receive: Receive): Promise<MdnsSocket>;
  /** Opens a socket on a separate port for sending queries to the group. */
  ask(family: Family, receive: Receive): Promise<MdnsSocket>;
}

/** Uses the named network interface, or the system default if the name is empty. */
export function systemNetwork(interfaceName: string): MdnsNetwork {
  return {
    listen: (family, receive) =>
      bind(family, GROUPS[family].port, receive, (socket) => {
        if (interfaceName === '') socket.addMembership(GROUPS[family].ip);
        else socket.addMembership(GROUPS[family].ip, interfaceHandle(interfaceName, family));
      }),
    ask: (family, receive) =>
      bind(family, 0, receive, (socket) => {
        if (interfaceName !== '') socket.setMulticastInterface(interfaceHandle(interfaceName, family));
      }),
  };
}

/** Node.js identifies an interface by one of its IPv4 addresses, or by an IPv6 zone. */
function interfaceHandle(name: string, family: Family): string {
  if (family === 'IPv6') return `::%${name}`;
  const found = addressesOf(name)?.find((ip) => !ip.includes(':'));
  if (found === undefined) throw new CodedError('ERR_INTERFACE', `interface '${name}' has no IPv4 address`);
  return found;
}

function bind(
  family: Family,
  port: number,
  receive: Receive,
  prepare: (socket: Socket) => void,
): Promise<MdnsSocket> {
  const socket = createSocket({
    type: family === 'IPv4' ? 'udp4' : 'udp6',
    reuseAddr: port !== 0,
    ipv6Only: family === 'IPv6',
    // Destinations are always IP addresses, so no name resolution is needed.
    lookup: (host, _options, done) => done(null, host, family === 'IPv4' ? 4 : 6),
  });
  return new Promise((resolve, reject) => {
    const failed = (error: unknown): void => {
      socket.close();
      reject(error);
    };
    socket.once('error', failed);
    socket.bind({ port, exclusive: true }, () => {
      socket.off('error', failed);
      try {
        prepare(socket);
      } catch (error) {
        failed(error);
        return;
      }
      // Ignore receive errors. Such an error affects only one datagram, and the socket stays usable.
      socket.on('error', () => undefined);
      socket.on('message', (bytes, from) => receive({ ip: from.address, port: from.port }, bytes));
      resolve({ send: (to, bytes) => send(socket, to, bytes), close: () => close(socket) });
    });
  });
}

function send(socket: Socket, to: Address, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    // `socket.send` throws synchronously if the destination port is 0 or the socket has been closed.
    socket.send(bytes, to.port, to.ip, (error) => (error === null ? resolve() : reject(error)));
  });
}

function close(socket: Socket): Promise<void> {
  socket.removeAllListeners('message');
  return new Promise((resolve) => socket.close(() => resolve()));
}
