import { lookup } from 'node:dns/promises';
import { ipBytes, ipText } from '../../base/address.ts';
import { splitHostPort } from '../../base/host-port.ts';
import { within } from '../../system/timers.ts';
import type { AgentClient } from '../command.ts';

const MAX_LOOKUP_MS = 1_000;

/** Returns the agent's port if all `count` nodes that a join contacted were the agent itself. Serf's reply has only that number. */
export async function portOfSelfJoin(
  client: AgentClient,
  addresses: readonly string[],
  count: number,
): Promise<number | undefined> {
  const alive = (await client.members()).filter(({ status }) => status === 'alive');
  if (alive.length === 1) return alive[0]?.port;
  const name = (await client.stats()).get('agent')?.get('name');
  const own = alive.find((member) => member.name === name);
  if (own === undefined) return undefined;
  const isOwn = async (address: string): Promise<boolean> => {
    const hasPort = address.includes(':') && ipBytes(address) === undefined;
    const { host, port } = hasPort ? splitHostPort(address) : { host: address, port: own.port };
    if (Number(port) !== own.port) return false;
    const found = await within(MAX_LOOKUP_MS, lookup(host, { all: true }));
    return (
      found?.every(({ address: ip }) => {
        const member = alive.find((each) => each.port === own.port && ipText(each.addr) === ip);
        // An agent that listens on all interfaces also answers on loopback.
        return member ? member === own : addresses.length === 1 && /^(?:127\.|::1$)/.test(ip);
      }) ?? false
    );
  };
  const verdicts = await Promise.all(addresses.map((address) => isOwn(address).catch(() => false)));
  // One name, such as `localhost`, may resolve to several addresses.
  return verdicts.filter(Boolean).length >= Math.min(count, addresses.length) ? own.port : undefined;
}
