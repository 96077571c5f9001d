import type { SettingValues } from '../../../api/settings.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { listedInstances } from '../../../features/render/template/listed-instances.ts';
import { placeholderMember } from '../../../features/render/template/listed-members.ts';
import { agentsAmong, processesHere } from '../../../system/programs/local-agents.ts';
import { within } from '../../../system/timers.ts';
import type { InstanceSource } from '../../../view-policy/view.ts';
import { type AgentClient, type CommandContext, failure, withAgent } from '../../command.ts';
import { processAgent, serviceAgent } from './apply.ts';

const MAX_ANSWER_MS = 5_000;

/** The inputs of a template. */
export interface ClusterState {
  readonly self: MemberInfo;
  readonly members: readonly MemberInfo[];
  readonly services?: InstanceSource;
  readonly settings?: SettingValues;
}

/**
 * Asks the agent that reads `directory`. Resolves with undefined if none answers, because recipes need no agent.
 *
 * @param absent also list the members that have not returned since the agent started
 */
export async function clusterOf(
  directory: string,
  context: CommandContext,
  absent = false,
): Promise<ClusterState | undefined> {
  const [found] = agentsAmong(processesHere(), directory);
  if (found === undefined) return undefined;
  try {
    const agent = (found.isUnit ? serviceAgent()[0] : undefined) ?? (await processAgent(found.pid, context));
    return agent && (await withAgent(context, agent, (client) => within(MAX_ANSWER_MS, ask(client, absent))));
  } catch {
    return undefined;
  }
}

async function ask(client: AgentClient, absent: boolean): Promise<ClusterState> {
  const name = (await client.stats()).get('agent')?.get('name') ?? '';
  const members = await client.membersFiltered({ absent });
  const { settings } = await client.call('settings');
  return {
    self: members.find((member) => member.name === name) ?? placeholderMember(name),
    members,
    services: listedInstances(await client.call('services', {}), failure),
    settings: new Map(settings.map(({ key, value }) => [key, value])),
  };
}
