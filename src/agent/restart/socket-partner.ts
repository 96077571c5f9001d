import { connect, type Socket } from 'node:net';
import { CodedError, messageOf } from '../../base/errors.ts';
import { jsonLine, linesOf } from '../../system/lines.ts';
import { isInService } from '../../system/systemd/service-record.ts';
import { RELAY_SOCKETS } from '../../system/systemd/service-restart.ts';

/** The largest message is the handover, with every member and every queued event. */
const MAX_MESSAGE_BYTES = 256 * 1024 * 1024;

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
  const lines = linesOf(socket, MAX_MESSAGE_BYTES);
  socket.on('error', () => undefined);
  return {
    send: (message) => void socket.write(jsonLine(message)),
    async receive() {
      try {
        const line = await lines.next();
        if (!line.done) return JSON.parse(line.value);
      } catch (error) {
        // The parser's error would quote the message, which contains the keys.
        const cause = error instanceof SyntaxError ? 'its message is incomplete' : messageOf(error);
        throw new CodedError('ERR_RESTART', `cannot read from the other process of the restart: ${cause}`);
      }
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
