import { isSerf } from '../base/message.ts';
import { allowLateGossip } from '../servers/rpc/client/late-gossip.ts';
import { type CommandContext, explained } from './command.ts';

/** Like `explained`, for a change that the agent gossips. Only under the name `serf` is slow gossip an error. */
export function gossiped(what: string, change: Promise<void>, context: CommandContext): Promise<void> {
  if (isSerf(context)) return explained(what, change);
  return explained(
    what,
    allowLateGossip(change, (text) => context.out.error(text)),
  );
}
