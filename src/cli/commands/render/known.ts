import type { HealthProblem } from '../../../api/health.ts';
import type { RendererRecord } from '../../../api/renderers.ts';
import type { AgentClient } from '../../command.ts';

/**
 * Lists the agent's renderers, so that other commands can add notes about them. Returns an empty list if the agent is a
 * Serf agent or denies the request.
 */
export async function knownRenderers(client: AgentClient): Promise<readonly RendererRecord[]> {
  try {
    return await client.renderers();
  } catch {
    return [];
  }
}

/** Lists the agent's problems. Returns an empty list if the agent is too old to report them, or denies the request. */
export async function knownProblems(client: AgentClient): Promise<readonly HealthProblem[]> {
  try {
    return (await client.call('health')).problems;
  } catch {
    return [];
  }
}
