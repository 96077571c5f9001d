// A join token contains the gossip key. If a caller passes one as an address, it must not reach a name server or an error.

import { CodedError } from '../base/errors.ts';
import { holdsToken, holdsWholeToken, TOKEN_AS_ADDRESS } from '../base/token-text.ts';

/** Skips each whole token. A part of a token looks like a long host name, so it is tried, and only hidden in the error. */
export async function joinWithoutTokens(
  addresses: readonly string[],
  join: (addresses: readonly string[]) => Promise<number>,
): Promise<number> {
  const usable = addresses.filter((address) => !holdsWholeToken(address));
  if (usable.length === 0 && addresses.length > 0) throw new CodedError('ERR_ADDRESS', TOKEN_AS_ADDRESS);
  try {
    return await join(usable);
  } catch (error) {
    if (!(error instanceof CodedError && usable.some(holdsToken))) throw error;
    const message = error.message.replace(/[\w-]+/g, (word) => (holdsToken(word) ? '<join token>' : word));
    throw new CodedError(error.code, message);
  }
}
