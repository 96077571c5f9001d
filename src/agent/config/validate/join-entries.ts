import { CodedError } from '../../../base/errors.ts';
import { holdsToken, TOKEN_AS_ADDRESS } from '../../../base/token-text.ts';
import { cloudAutoJoinError, isCloudAutoJoin } from '../../../runtime/network/resolve.ts';
import type { ConfigValues } from '../table/table.ts';

/** Rejects a join token that is given as an address, and warns about an entry of the form `provider=…`. */
export function checkJoinEntries(
  key: 'start_join' | 'retry_join' | 'anchors',
  values: ConfigValues,
  notes: string[],
): void {
  // The agent logs its join addresses.
  if (values[key].some((text) => text.startsWith('reeve1-') && holdsToken(text))) {
    throw new CodedError('ERR_JOIN_SOURCE', `${key}: ${TOKEN_AS_ADDRESS}`);
  }
  const entry = values[key].find(isCloudAutoJoin);
  if (entry !== undefined) notes.push(`Warning: ${key}: ${cloudAutoJoinError(entry)}`);
}
