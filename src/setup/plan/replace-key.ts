import { hostPort } from '../../base/address.ts';
import { equalBytes } from '../../base/bytes.ts';
import { fixable } from '../../base/message.ts';
import type { Facts } from '../host/facts.ts';
import { addressOf, type Host } from '../host/host.ts';
import type { Answer } from '../join/probe.ts';
import type { TokenRequest } from '../request.ts';

/** Decides whether `join -force` replaces this host's keys. Throws if the keys differ but must not be replaced. */
export function mustReplaceKeys(facts: Facts, { token, answer }: TokenRequest): boolean {
  const { host } = facts;
  const { encryptKey } = host.config;
  const isCurrent = (key: Uint8Array): boolean => equalBytes(key, token.key);
  if (keysOf(facts).every(isCurrent)) return false;
  if (host.launch.hasHiddenKey || (encryptKey !== undefined && !isCurrent(encryptKey))) {
    throw fixable(
      "This host's gossip key is not in a keyring file, so -force cannot replace it. Nothing was changed.",
      `Remove ${keySetting(host)}, stop the agent, and repeat this command.`,
    );
  }
  if (isSameCluster(facts, answer)) return true;
  throw fixable(
    `The member at ${hostPort(answer.address)} lists neither this host nor any of its saved peers, so the token probably belongs to another cluster. Nothing was changed.`,
    "To move the host to that cluster, first run 'reeve leave'.",
    'Then repeat this command with -new-cluster instead of -force.',
  );
}

/** The keys in the host's files, and those of its running agent. */
export function keysOf({ host: { config }, agent, savedKeys = [] }: Facts): Uint8Array[] {
  return [...savedKeys, ...(agent?.keys ?? []), ...(config.encryptKey ? [config.encryptKey] : [])];
}

export function keySetting({ config: { values, merged }, launch }: Host): string {
  if (launch.hasHiddenKey) return "the agent's flag -encrypt";
  const key =
    (['keyring_file', 'encrypt_key_file'] as const).find((name) => values[name] !== '') ?? 'encrypt_key';
  const where = merged.origins.get(key)?.at(-1)?.at;
  return `the setting '${key}'${where === undefined ? '' : ` (${where})`}`;
}

/** Compares addresses too, because names such as web1 occur in many clusters. */
export function isSameCluster({ host, agent, localIps, savedPeers }: Facts, { addresses }: Answer): boolean {
  const name = agent?.name ?? host.config.nodeName;
  const running = [...(agent?.peers ?? []), ...(agent?.self ? [agent.self] : [])];
  const known = [
    ...running.map((member) => ({ name: member.name, ip: addressOf(member).ip })),
    ...localIps.map((ip) => ({ name, ip })),
    ...savedPeers,
  ];
  return known.some((member) => addresses.get(member.name)?.ip === member.ip);
}
