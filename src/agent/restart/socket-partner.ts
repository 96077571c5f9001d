import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { CodedError } from '../../base/errors.ts';
import { isInService } from '../../system/systemd/service-record.ts';
import { RELAY_SOCKETS } from '../../system/systemd/service-restart.ts';

/** The connection between the old and the new process of a restart. */
export interface Partner {
  send(message: object): void;
  /** Resolves to the next message from the other process. Rejects if that process is the successor and has exited. */
  receive(): Promise<unknown>;
}

export interface SocketPartner extends Partner {
  close(): void;
}

/** Exchanges the messages of a restart as lines of JSON. */
export function socketPartner(socket: Socket): SocketPartner {
  const reader = createInterface({ input: socket });
  const lines = reader[Symbol.asyncIterator]();
  reader.on('error', () => undefined);
  socket.on('error', () => undefined).once('close', () => reader.close());
  return {
    send: (message) => void socket.write(`${JSON.stringify(message)}\n`),
    async receive() {
      const line = await lines.next().catch(() => undefined);
      if (line?.done === false) return JSON.parse(line.value);
      throw new CodedError('ERR_RESTART', 'the other process of the restart has closed the connection');
    },
    close: () => socket.destroySoon(),
  };
}

/** Connects to the relay of `reeve restart -service`. Undefined if none listens, or if this is not the service's agent. */
export function connectToRelay(role: keyof typeof RELAY_SOCKETS): Promise<SocketPartner | undefined> {
  if (!isInService()) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const socket = connect(RELAY_SOCKETS[role], () => resolve(socketPartner(socket)));
    socket.once('error', () => resolve(undefined));
  });
}
