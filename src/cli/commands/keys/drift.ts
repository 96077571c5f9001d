import { randomBytes } from 'node:crypto';
import type { HealthProblem } from '../../../api/health.ts';
import type { KeyRequest } from '../../../base/requests.ts';
import { within } from '../../../system/timers.ts';
import type { AgentClient } from '../../command.ts';

const MAX_HEALTH_MS = 3_000;

/** Returns the agent's own problems, or none if the agent does not report them in time. */
export async function ownProblems(client: AgentClient): Promise<readonly HealthProblem[]> {
  const health = await within(MAX_HEALTH_MS, client.call('health')).catch(() => undefined);
  return health?.problems ?? [];
}

export function isDrift({ what }: HealthProblem): boolean {
  return what === 'keyring-file';
}

/** Returns the problem with the agent's own keyring file, if the agent reports a problem in time. */
export async function driftOf(client: AgentClient): Promise<HealthProblem | undefined> {
  return (await ownProblems(client)).find(isDrift);
}

/** Removing a key that no member has changes no keyring, but makes the members save their keys. */
export function saveRequest(): KeyRequest {
  return { action: 'remove', key: randomBytes(32).toString('base64'), force: true };
}
