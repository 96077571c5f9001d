import { lookup } from 'node:dns/promises';
import { hostPort, ipBytes, ipText } from '../../base/address.ts';
import { splitHostPort } from '../../base/host-port.ts';
import type { Address } from '../../base/machine.ts';
import { warn } from '../../base/message.ts';
import type { AgentClient } from '../../servers/rpc/client/client.ts';
import { within } from '../../system/timers.ts';
import type { SetupContext } from '../context.ts';
import type { Candidate } from './unreachable-member.ts';

const MAX_LOOKUP_MS = 1_000;
const MAX_UNLISTED = 4;

const isLoopback = (ip: string): boolean => /^(?:127\.|::1$)/.test(ip);

/**
 * Warns if a running agent's join has reached only the agent itself, or a member with an unreachable address. Serf's reply
 * has only the `count` of contacted nodes. A Serf agent may close the connection, so send no request afterwards.
 */
export async function checkJoin(
  client: AgentClient,
  entries: readonly string[],
  count: number,
  context: SetupContext,
): Promise<void> {
  const members = (await client.members())
    .filter(({ status }) => status === 'alive' || status === 'failed')
    .map(({ name, addr, port, status }) => ({
      name,
      address: { ip: ipText(addr) ?? '', port },
      isFailed: status === 'failed',
    }));
  const alive = members.filter(({ isFailed }) => !isFailed);
  const name = alive.length === 1 ? alive[0]?.name : (await client.stats()).get('agent')?.get('name');
  const own = alive.find((member) => member.name === name);
  if (own === undefined) return;
  warnOfSharedAddress(own, alive, context);
  const { ip, port } = own.address;
  const others = members.filter((member) => member !== own);
  const resolved =
    others.length === 0
      ? []
      : await Promise.all(entries.map((entry) => resolve(entry, port).catch(() => [])));
  const byAddress = new Map(alive.map((member) => [hostPort(member.address), member]));
  const unlisted = resolved
    .flat()
    .filter((address) => !members.some((member) => hostPort(member.address) === hostPort(address)));
  const hasContactedUnlisted = unlisted.length > 0 && resolved.flat().length - unlisted.length < count;
  if (hasContactedUnlisted && (await checkAdvertised(client, ip, unlisted, others, context))) return;

  const isOwn = (address: Address): boolean => {
    const member = byAddress.get(hostPort(address));
    // An agent that listens on all interfaces also answers on loopback.
    return member ? member === own : entries.length === 1 && address.port === port && isLoopback(address.ip);
  };
  // One name, such as `localhost`, may resolve to several addresses.
  const ownEntries = resolved.filter((all) => all.length > 0 && all.every(isOwn));
  if (alive.length === 1 || ownEntries.length >= Math.min(count, entries.length))
    warn(
      context,
      `the agent reached only itself, on port ${port}, so it joined no other member.`,
      "Give another agent's address as HOST:PORT. The default is the agent's own gossip port.",
      'To select another joining agent, use -rpc-addr.',
    );
}

/** Two hosts with one address otherwise look like a firewall or an overload. */
export function warnOfSharedAddress(
  own: Candidate,
  alive: readonly Candidate[],
  context: SetupContext,
): void {
  const place = hostPort(own.address);
  const twin = alive.find(({ name, address }) => name !== own.name && hostPort(address) === place);
  if (twin === undefined) return;
  warn(
    context,
    `${twin.name} is alive at ${place}, which is also the address of ${own.name}. Two hosts with one address are reported as failed in turn.`,
    `Unless ${own.name} has just replaced ${twin.name}, give one of them another address.`,
  );
}

async function checkAdvertised(
  client: AgentClient,
  ownIp: string,
  contacted: readonly Address[],
  members: readonly Candidate[],
  context: SetupContext,
): Promise<boolean> {
  const { isOnThisHost, warnOfUnreachableMember } = await import('./unreachable-member.ts');
  // What this host can reach says nothing about an agent on another host.
  if (!isLoopback(ownIp) && !isOnThisHost(ownIp)) return false;
  const stats = await client.stats();
  const isEncrypted = stats.get('serf')?.get('encrypted') === 'true';
  // A Serf agent reports no version, and would log the unknown command as an error.
  const info = stats.get('agent')?.has('version')
    ? await client.call('join-info').catch(() => undefined)
    : undefined;
  if (info === undefined && isEncrypted) return false;
  const keys = (info?.keys ?? []).map((key) => Buffer.from(key, 'base64'));
  const credentials = { keys, label: info?.label ?? '', verifyIncoming: false, verifyOutgoing: true };
  return warnOfUnreachableMember(contacted.slice(0, MAX_UNLISTED), members, credentials, context);
}

async function resolve(entry: string, defaultPort: number): Promise<Address[]> {
  const hasPort = entry.includes(':') && ipBytes(entry) === undefined;
  const { host, port } = hasPort ? splitHostPort(entry) : { host: entry, port: defaultPort };
  const found = await within(MAX_LOOKUP_MS, lookup(host, { all: true }));
  return (found ?? []).map(({ address }) => ({ ip: address, port: Number(port) }));
}
