// `config check` does not get the flags of the service, so it cannot rely on `AgentConfig.isPackaged`.

import { CLOSED_FIX, CLOSED_PROBLEM } from '../../base/plain-file.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import { systemPlatform } from '../../runtime/platform.ts';
import { hasPlainFile, hasServiceUnit, SERVICE_STATE_DIR } from '../../system/systemd/installed-unit.ts';
import type { AgentConfig } from '../config/config.ts';
import { isPlainUpgrade } from '../state/plain-rule.ts';
import { unitProvidesKey } from './service-key.ts';

export const CLOSED_SERVICE_NOTE = `The service is closed: ${CLOSED_PROBLEM}; ${CLOSED_FIX}`;

/** True if the packaged service would start closed with this configuration. */
export function wouldServiceBeClosed(config: AgentConfig): boolean {
  if (!hasServiceUnit() || hasGossipKey(config) || hasPlainFile() || unitProvidesKey()) return false;
  return !isPlainUpgrade(systemPlatform().disk(config.values.state_dir || SERVICE_STATE_DIR), undefined);
}
