import { messageOf } from '../../../base/errors.ts';
import { RPC_ERRORS } from '../protocol.ts';

/**
 * Resolves to undefined if the agent does not support the request, because the agent is Serf or an older release of
 * reeve. Such an agent then closes the connection, so the caller must not send further requests.
 */
export async function ifSupported<T>(reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (messageOf(error) !== RPC_ERRORS.unsupportedCommand) throw error;
    return undefined;
  }
}
