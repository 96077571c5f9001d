// The old agent cannot see the flags and variables of a changed unit. During `reeve restart -service`, the new agent therefore
// checks its own gossip keys.

import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';
import type { AgentConfig } from '../config/config.ts';
import { KEYRING_FILE, unsavedIn } from '../state/tags-and-keyring.ts';
import { lockoutOf, type RunningKeys } from '../warnings/lockout.ts';
import type { Handover, KeyCheck } from './messages.ts';

/**
 * Returns the state with which the agent stays in its cluster.
 *
 * @throws CodedError `ERR_RESTART` if the configured keys would lock the host out
 */
export function checkedHandover(
  handover: Handover,
  config: Pick<AgentConfig, 'values' | 'encryptKey'>,
  check: KeyCheck,
): Handover {
  const { values, encryptKey = NO_BYTES } = config;
  const { keys, seeds, features, node } = handover;
  const started = {
    values: { ...values, start_join: [], retry_join: seeds },
    encryptKey: keys.configured === '' ? undefined : decodeBase64(keys.configured),
  };
  const installed = keys.current.map(decodeBase64);
  const found = lockoutOf({ started, installed, peers: peersOf(node) }, config);
  if (!found?.refusesRestart || unsavedIn(features, values.keyring_file, KEYRING_FILE)) return handover;
  // The installed keys are passed on if the configured key counts as unchanged.
  if (check === 'keep' && installed.length > 0 && values.keyring_file === '')
    return { ...handover, keys: { ...keys, configured: encodeBase64(encryptKey) } };
  throw new CodedError('ERR_RESTART', `${found.problem.text}; ${found.problem.next}`);
}

function peersOf({ alive, failed }: Handover['node']): RunningKeys['peers'] {
  if (alive.length > 0) return 'live';
  return failed.length > 0 ? 'absent' : 'none';
}
