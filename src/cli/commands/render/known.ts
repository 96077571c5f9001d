import type { RendererRecord } from '../../../api/renderers.ts';
import type { AgentClient } from '../../command.ts';

/** Lists renderers for notes in other commands' output. Empty if the agent is Serf or denies the request. */
export async function knownRenderers(client: AgentClient): Promise<readonly RendererRecord[]> {
  try {
    return await client.renderers();
  } catch {
    return [];
  }
}
