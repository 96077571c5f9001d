// While no agent has the default RPC port, any local user can listen there and impersonate the agent.

import type { Socket } from 'node:net';
import type { ConnectOptions } from '../servers/rpc/client/client.ts';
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
    beforeKeys: (socket) => requireOwner(socket, [0, uid], 'so the RPC key was not sent'),
    ...(serviceUser !== undefined && {
      beforeRequests: (socket) =>
        requireOwner(socket, [0, uid, serviceUser], 'not to the reeve service, so no request was sent'),
    }),
  };
}

async function requireOwner(socket: Socket, trusted: readonly number[], consequence: string): Promise<void> {
  const { peerUser } = await import('../system/clients/socket-owner.ts');
  const user = await peerUser(socket);
  if (user !== undefined && trusted.includes(user)) return;
  const who = user === undefined ? 'an unknown user' : `user ${user}`;
  const where = `${socket.remoteAddress}:${socket.remotePort}`;
  throw failure(
    `The process listening on ${where} belongs to ${who}, ${consequence}. If you trust that process, connect to it explicitly with -rpc-addr=${where}`,
  );
}
