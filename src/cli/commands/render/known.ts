import type { RendererRecord } from '../../../api/renderers.ts';
import type { AgentClient } from '../../command.ts';

/** The renderers of the agent, for a line beside something else: none where Serf runs, or where we may not ask. */
export async function knownRenderers(client: AgentClient): Promise<readonly RendererRecord[]> {
  try {
    return await client.renderers();
  } catch {
    return [];
  }
}
