import { CodedError } from '../../../base/errors.ts';
import { cloudAutoJoinError, isCloudAutoJoin } from '../../../runtime/network/resolve.ts';
import type { ConfigValues } from '../table/table.ts';

/**
 * Rejects a join entry of the form `provider=…`. If the agent has another way to find the cluster, such an entry causes
 * only a warning.
 */
export function checkJoinEntries(
  key: 'start_join' | 'retry_join' | 'anchors',
  values: ConfigValues,
  notes: string[],
): void {
  const entry = values[key].find(isCloudAutoJoin);
  if (entry === undefined) return;
  const text = `${key}: ${cloudAutoJoinError(entry)}`;
  const entries = [...values.start_join, ...values.retry_join, ...values.anchors];
  if (values.discover === '' && entries.every(isCloudAutoJoin)) throw new CodedError('ERR_JOIN_SOURCE', text);
  notes.push(`Warning: ${text}`);
}
