import { randomBytes } from 'node:crypto';
import type { HealthProblem, HealthRecord } from '../../../api/health.ts';
import type { KeyRequest } from '../../../base/requests.ts';
import { within } from '../../../system/timers.ts';
import type { AgentClient } from '../../command.ts';

const MAX_HEALTH_MS = 3_000;

/** Returns undefined if the agent does not report its health in time. */
export function ownHealth(client: AgentClient): Promise<HealthRecord | undefined> {
  return within(MAX_HEALTH_MS, client.call('health')).catch(() => undefined);
}

export function isDrift({ what }: HealthProblem): boolean {
  return what === 'keyring-file';
}

/** Returns the problem with the agent's own keyring file, if the agent reports a problem in time. */
export async function driftOf(client: AgentClient): Promise<HealthProblem | undefined> {
  return (await ownHealth(client))?.problems.find(isDrift);
}

/** Removing a key that no member has changes no keyring, but makes the members save their keys. */
export function saveRequest(): KeyRequest {
  return { action: 'remove', key: randomBytes(32).toString('base64'), force: true };
}
