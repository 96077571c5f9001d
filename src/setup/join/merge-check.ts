// Refuses a set-up that would merge two established clusters. The agent guards its joins too, but by then the command
// has saved addresses that the agent would join at its next start.

import { hostPort } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { fixable } from '../../base/message.ts';
import { areSeparateClusters } from '../../serf/join/cluster-outline.ts';
import type { SetupContext } from '../context.ts';
import { type AgentState, addressOf } from '../host/host.ts';
import { probeOutsiders, type Search } from './find-member.ts';
import { type Answer, probe } from './probe.ts';

export async function refuseMerge(
  search: Search,
  answer: Answer,
  agent: AgentState | undefined,
  context: SetupContext,
): Promise<void> {
  const own = await ownAnswer(search, answer, agent);
  if (!own?.outline?.isEstablished && !answer.outline?.isEstablished) return;
  // A command runs only when its addresses are needed.
  const entries = search.entries.filter((entry) => !entry.startsWith('exec:'));
  const results = await probeOutsiders({ ...search, entries }, answer, [], context);
  const given = [answer, ...results.filter((result) => 'members' in result)];
  for (const [at, one] of given.entries()) {
    if (own !== undefined && areSeparate(own, one)) throw refusal(one.address, 'this host');
    const other = given.slice(0, at).find((earlier) => areSeparate(earlier, one));
    if (other !== undefined) throw refusal(one.address, `the agent at ${hostPort(other.address)}`);
  }
}

/** Asks the running agent for its state, unless it is alone or already in the answering cluster. */
async function ownAnswer(
  { credentials }: Search,
  { members }: Answer,
  agent: AgentState | undefined,
): Promise<Answer | undefined> {
  if (agent?.self === undefined || !agent.peers.some(({ status }) => status === 'alive')) return undefined;
  const address = addressOf(agent.self);
  const listed = members.get(agent.self.name);
  if (listed !== undefined && hostPort(listed.address) === hostPort(address)) return undefined;
  const result = await probe({ ...credentials, addresses: [address] });
  return Array.isArray(result) ? undefined : result;
}

function areSeparate({ outline: a }: Answer, { outline: b }: Answer): boolean {
  return a !== undefined && b !== undefined && areSeparateClusters(a, b);
}

function refusal(address: Address, other: string): Error {
  return fixable(
    `The agent at ${hostPort(address)} belongs to another cluster than ${other}, so nothing was changed.`,
    'Check the address.',
    "To merge the two clusters, which may then run each other's past events, repeat this command with -force.",
  );
}
