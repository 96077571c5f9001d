// Tells the operator of a closed host why it stays alone, in the log and in `systemctl status`.

import { CLOSED_FIX, CLOSED_PROBLEM, PLAIN_FILE } from '../../base/plain-file.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { expectsCluster } from '../../feature-api/join-state.ts';
import { sleep } from '../../system/platform/clock.ts';
import type { ServiceManager } from '../../system/systemd/service-manager.ts';
import type { AgentConfig } from '../config/config.ts';

const POLL_MS = 1_000;
const TEXT = `Closed: ${CLOSED_PROBLEM}; ${CLOSED_FIX}`;

type Host = Pick<FeatureHost<AgentConfig>, 'clock' | 'cluster' | 'config' | 'log' | 'plainRule' | 'stores'>;

/** Resolves when the host is open, or when `until` aborts. */
export async function reportClosedHost(
  host: Host,
  manager: Pick<ServiceManager, 'showStatus'> | undefined,
  until: AbortSignal,
): Promise<void> {
  const { clock, log, plainRule, stores } = host;
  if (plainRule === undefined) return;
  if (!plainRule.isClosed()) {
    // systemd keeps the status of the previous process.
    if (stores.isRestarted) await manager?.showStatus('');
    return;
  }
  log.write(expectsCluster(host) ? 'ERR' : 'WARN', 'agent', TEXT);
  await manager?.showStatus(TEXT);
  while (plainRule.isClosed() && !until.aborted) await sleep(clock, POLL_MS, until);
  if (until.aborted) return;
  log.write('INFO', 'agent', `${PLAIN_FILE} exists now, so this host gossips without a key`);
  await manager?.showStatus('');
}
