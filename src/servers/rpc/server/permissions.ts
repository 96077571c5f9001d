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
  const more =
    others === 'never' ? '' : `. To allow the command for all clients, ${howToAllow(command, hasOthersFlag)}`;
  return `Permission denied: '${command}' requires root or the agent's user. Run the command as one of those users, or connect through the agent's unix socket${where} or with an RPC key (rpc_auth)${more}`;
}

export function howToAllow(command: CommandName, hasOthersFlag = false): string {
  const { others } = COMMANDS[command];
  return hasOthersFlag
    ? `start the agent with the flag -rpc-others=${others}, because its present flag overrides the configuration files. Under systemd, override ExecStart with 'systemctl edit reeve', and run 'reeve restart -service'`
    : `set rpc_others=${others} and restart the agent`;
}

/** The commands that run handlers, with the kind of message that each sends. */
export const SENT_KINDS: Partial<Record<CommandName, string>> = {
  event: 'event',
  'event-send': 'event',
  query: 'query',
};

/** An event or a query that an untrusted client has tried to send. */
export interface RefusedRequest {
  readonly kind: string;
  readonly name: string;
  /** For example `user 1000` or `the client at 10.0.0.5:40000`. */
  readonly sender: string;
  readonly howToAllow: string;
}
