// While no agent has the default RPC port, any local user can listen there and impersonate the agent.

import type { Socket } from 'node:net';
import { CodedError } from '../base/errors.ts';
import type { ConnectOptions } from '../servers/rpc/client/options.ts';
import { enabledServiceUser } from '../system/systemd/installed-unit.ts';
import { failure } from './command.ts';

/**
 * Keys go only to a process of root or of the caller. Other requests may go to any user's agent, as with Serf, unless this
 * host's agent is the reeve service.
 */
export function listenerChecks(
  uid: number,
  isSerf: boolean,
): Pick<ConnectOptions, 'beforeKeys' | 'beforeRequests'> {
  if (process.platform !== 'linux') return {};
  const serviceUser = isSerf ? undefined : enabledServiceUser();
  return {
    async beforeKeys(socket) {
      const stranger = await strangerAt(socket, [0, uid]);
      if (stranger === undefined) return;
      const where = addressOf(socket);
      throw failure(
        `The process listening on ${where} belongs to ${stranger}, so the RPC key was not sent. If you trust that process, connect to it explicitly with -rpc-addr=${where}`,
      );
    },
    async beforeRequests(socket) {
      const stranger = serviceUser !== undefined && (await strangerAt(socket, [0, uid, serviceUser]));
      // With this code, the command acts as if nothing listened, and reports the state of the service.
      if (stranger)
        throw new CodedError(
          'ERR_RPC_CONNECT',
          `${addressOf(socket)} belongs to ${stranger}, not to the reeve service`,
        );
    },
  };
}

/** Names the user at the other end of the connection, unless that user is trusted. */
async function strangerAt(socket: Socket, trusted: readonly number[]): Promise<string | undefined> {
  const { peerUser } = await import('../system/clients/socket-owner.ts');
  const user = await peerUser(socket);
  if (user === undefined) return 'an unknown user';
  return trusted.includes(user) ? undefined : `user ${user}`;
}

function addressOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
