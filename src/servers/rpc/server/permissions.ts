// Command permissions. Root, the agent's user and clients with the RPC key may run every command. Other clients can
// connect only to a TCP port that requires no key, and `rpc_others` limits what those clients may run.

import { COMMANDS, type CommandName, OTHERS_MAY, type OthersMay } from '../protocol.ts';

/** True if the access level `others` allows every client to run `command`. */
export function isOpenToAll(command: CommandName, others: OthersMay): boolean {
  const min = COMMANDS[command].others;
  return min !== 'never' && OTHERS_MAY.indexOf(others) >= OTHERS_MAY.indexOf(min);
}

/**
 * Returns the error message for a denied command. `socket` is the path of the agent's unix socket, if the agent has a
 * unix socket.
 */
export function notAllowed(command: CommandName, socket: string | undefined, hasOthersFlag = false): string {
  const where = socket === undefined ? '' : ` (-rpc-addr=unix:${socket})`;
  const { others } = COMMANDS[command];
  const step = hasOthersFlag
    ? `start the agent with the flag -rpc-others=${others}, because its present flag overrides the configuration files. Under systemd, override ExecStart with 'systemctl edit reeve', and run 'reeve restart -service'`
    : `set rpc_others=${others} and restart the agent`;
  const more = others === 'never' ? '' : `. To allow the command for all clients, ${step}`;
  return `Permission denied: '${command}' requires root or the agent's user. Run the command as one of those users, or connect through the agent's unix socket${where} or with an RPC key (rpc_auth)${more}`;
}
