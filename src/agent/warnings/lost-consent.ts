// An agent outside the packaged service needs consent at every start, so it does not start once the file is deleted.

import type { HealthProblem } from '../../api/health.ts';
import { PLAIN_FILE } from '../../base/plain-file.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import { plainRefusal } from '../../runtime/plain-consent.ts';
import { CREATE_PLAIN_FILE, hasPlainFile } from '../../system/systemd/installed-unit.ts';
import type { AgentConfig } from '../config/config.ts';

const LOST_CONSENT: HealthProblem = {
  what: 'settings',
  severity: 'warning',
  text: `this agent has no gossip key, and ${PLAIN_FILE} was deleted, so its next start would fail`,
  next: `run '${CREATE_PLAIN_FILE}', and add that file to your configuration management`,
};

/** Reports the deletion of the file that allowed this agent to start. */
export function lostConsentFeature(
  { config, env }: Pick<FeatureHost<AgentConfig>, 'config' | 'env'>,
  isSerf: boolean,
) {
  const needsFile = !isSerf && !config().isPackaged && hasPlainFile();
  return {
    operations: {},
    problems(): HealthProblem[] {
      if (!needsFile || hasGossipKey(config())) return [];
      return plainRefusal('agent', config().bind.ip, env) === undefined ? [] : [LOST_CONSENT];
    },
  } satisfies Feature;
}
