import { resolve } from 'node:path';
import { hostPort, ipText } from '../../../base/address.ts';
import type { Address } from '../../../base/machine.ts';
import { plural } from '../../../base/text.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { sleep } from '../../../system/timers.ts';
import { type AgentClient, type CommandContext, explained, failure, readTags } from '../../command.ts';
import type { JoinToken } from '../../join-token.ts';
import type { SetupFlags } from './flags.ts';
import { type AgentState, connectTo, type Host, POLL_MS, readHost, stateOf } from './host.ts';
import { type Answer, probe, probeFailure } from './probe.ts';
import { setUp } from './set-up.ts';

/** `join TOKEN`: verifies the token, sets the host up, and waits until the cluster lists it. */

const MAX_JOIN_MS = 10_000;
const MAX_NAMESAKE_MS = 1_000;
const MAX_OWN_PEERS = 4;

export async function joinWithToken(
  given: JoinToken,
  flags: SetupFlags & { readonly ephemeral: boolean },
  context: CommandContext,
): Promise<void> {
  const tags = readTags(flags.tag);
  const answer = await verify(given, resolve(flags['config-dir']), context);
  // The agent tries its seeds in turn, and a dead seed takes ten seconds.
  const token = { ...given, addresses: [answer.address, ...given.addresses] };
  const check = (host: Host, agent: AgentState | undefined) => checkName(token, answer, host, agent, context);
  await setUp({ flags, tags, token, check, ephemeral: flags.ephemeral }, context, async (client) => {
    if (client !== undefined) context.out.line(await awaitMembership(client, token, answer));
  });
}

/** Returns the answer of a member that accepts the token. A host that has joined before also asks its current peers. */
async function verify(token: JoinToken, directory: string, context: CommandContext): Promise<Answer> {
  const ownPeers = async (): Promise<Answer | undefined> => {
    const agent = await stateOf(await connectTo(await readHost(directory, context)));
    const live = agent?.peers.filter(({ status }) => status === 'alive') ?? [];
    const addresses = live.slice(0, MAX_OWN_PEERS).map(addressOf);
    const result = await probe({ ...token, addresses }, MAX_NAMESAKE_MS);
    return Array.isArray(result) ? undefined : result;
  };
  const result = await probe(token);
  if (!Array.isArray(result)) return result;
  const answer = await ownPeers().catch(() => undefined);
  if (answer === undefined) throw probeFailure(result);
  return answer;
}

function addressOf({ addr, port }: MemberInfo): Address {
  return { ip: ipText(addr) ?? '', port };
}

/** Reports another running agent that has this host's name, which is common among cloned machines. */
async function checkName(
  token: JoinToken,
  { live }: Answer,
  { config, launch }: Host,
  agent: AgentState | undefined,
  { out }: CommandContext,
): Promise<void> {
  const name = agent?.name ?? config.nodeName;
  const address = live.get(name);
  if (
    address === undefined ||
    (agent?.self !== undefined && hostPort(addressOf(agent.self)) === hostPort(address))
  )
    return;
  if (Array.isArray(await probe({ ...token, addresses: [address] }, MAX_NAMESAKE_MS))) return;
  const problem = `The member at ${hostPort(address)} already has the name '${name}', and names must be unique`;
  // An operator who starts the agent by hand can still pass another name.
  if (!launch.isService) out.error(`Warning: ${problem}. Start this agent with -node=NAME.`);
  else
    throw failure(
      `${problem}. Nothing was changed. Change the host name or set node_name, and repeat this command.`,
    );
}

/** Joins through the member that answered, and waits until that member lists this agent as alive. */
async function awaitMembership(client: AgentClient, token: JoinToken, { address }: Answer): Promise<string> {
  const name = (await client.stats()).get('agent')?.get('name') ?? '';
  const seed = hostPort(address);
  const giveUpAt = performance.now() + MAX_JOIN_MS;
  const warnings: string[] = [];
  let hasAsked = false;
  while (performance.now() < giveUpAt && warnings.length === 0) {
    const live = (await client.members()).filter(({ status }) => status === 'alive');
    const answer = await probe({ ...token, addresses: [address] });
    const isListed = !Array.isArray(answer) && answer.live.has(name);
    if (isListed && live.length >= Math.min(answer.live.size, 2)) {
      return `Joined the cluster as '${name}'. It has ${plural(live.length, 'live member')}.`;
    }
    if (hasAsked) await sleep(POLL_MS);
    else
      await explained(
        'Error joining the cluster',
        client.join([seed], false, (text) => warnings.push(text)),
      );
    hasAsked = true;
  }
  throw failure(
    `The agent is running, but has not joined: ${warnings.join('; ') || `the member at ${seed} does not list it`}. Run 'reeve health' on both hosts, and check that the gossip port is open for TCP and UDP in both directions.`,
  );
}
