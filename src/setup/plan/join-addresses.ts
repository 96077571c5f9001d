// Decides which join addresses (seeds) a host saves. The functions are pure.

import { hostPort, parseHostPort } from '../../base/address.ts';
import type { Message } from '../../base/message.ts';
import type { Facts } from '../host/facts.ts';
import type { Host } from '../host/host.ts';
import type { Joining, SetupRequest } from '../request.ts';

/** The keys through which an agent finds a cluster. */
export const JOIN_KEYS = ['retry_join', 'start_join', 'anchors', 'discover'] as const;

/** Returns the fragment with the join addresses that the host needs. */
export function withSeeds(
  facts: Facts,
  request: SetupRequest,
  replacesKeys: boolean,
): Record<string, unknown> {
  const fragment = { ...facts.fragment };
  if (request.newCluster) for (const key of JOIN_KEYS) delete fragment[key];
  const stale = staleSeeds(facts, request);
  for (const key of JOIN_KEYS) {
    const saved = entriesOf(fragment[key]);
    if (saved.some((entry) => stale.includes(entry)))
      fragment[key] = saved.filter((entry) => !stale.includes(entry));
  }
  const configured = request.newCluster ? [] : facts.host.config.values.retry_join;
  const seeds = newSeeds(facts, request, replacesKeys);
  if (seeds.some((seed) => !configured.includes(seed)))
    fragment['retry_join'] = [...new Set([...seeds, ...entriesOf(fragment['retry_join'])])];
  return fragment;
}

function newSeeds({ host, agent }: Facts, request: SetupRequest, replacesKeys: boolean): readonly string[] {
  const remembersPeers = host.launch.isService && host.config.values.state_dir !== '';
  switch (request.mode) {
    case 'init':
      return [];
    case 'address':
      // A running service would report a new join address as a change that needs a restart.
      return agent !== undefined && remembersPeers && !request.newCluster ? [] : request.entries;
    case 'token':
      // The command itself joins the service. The token's seeds would undo a later `reeve leave`.
      if (remembersPeers) return request.entries;
      // A member needs no seeds either. The agent tries its seeds in turn, and a dead seed takes ten seconds.
      if (agent !== undefined && agent.keys.length > 0 && !replacesKeys) return request.entries;
      return [hostPort(request.answer.address), ...request.entries, ...request.token.addresses.map(hostPort)];
  }
}

/** A purge or an image can leave another cluster's addresses on a new host. Its agent would merge the two clusters. */
function staleSeeds({ host, agent, fragment }: Facts, request: SetupRequest): string[] {
  if (request.mode !== 'address' || agent !== undefined) return [];
  return JOIN_KEYS.flatMap((key) => entriesOf(fragment[key])).filter(
    (entry) => literalAddress(entry, host) !== undefined && !leadsToCluster(entry, host, request),
  );
}

/** Names the join addresses that a new host drops, and those that it keeps although they may lead to another cluster. */
export function seedWarnings(facts: Facts, request: SetupRequest): Message[] {
  const { host, agent, fragmentPath } = facts;
  if (request.mode !== 'address' || request.newCluster || agent !== undefined) return [];
  const stale = staleSeeds(facts, request);
  const kept = JOIN_KEYS.flatMap((key) => {
    const saved = entriesOf(facts.fragment[key]);
    const inFiles = fileEntries(host, key).flatMap(({ path, value }) =>
      entriesOf(value).map((entry) => ({ entry, path })),
    );
    const others = entriesOf(host.config.values[key])
      .filter((entry) => !saved.includes(entry) && !inFiles.some((inFile) => inFile.entry === entry))
      .map((entry) => ({ entry, path: "the agent's flags or environment" }));
    return [...inFiles, ...others]
      .filter(({ entry, path }) => !(path === fragmentPath && stale.includes(entry)))
      .filter(({ entry }) => !leadsToCluster(entry, host, request))
      .map(({ entry, path }) => `${entry} ('${key}' in ${path})`);
  });
  return [
    ...stale.map(
      (entry): Message => [
        `dropped the saved join address ${entry} from ${fragmentPath}, because it is not a member of this cluster.`,
      ],
    ),
    ...kept.map(
      (source): Message => [
        `the agent also joins ${source}. If that leads to another cluster, the two clusters merge.`,
        'To prevent that, remove the address.',
      ],
    ),
  ];
}

/** True if the operator has just given the entry, or if it is the address of a member of the answering cluster. */
export function leadsToCluster(entry: string, host: Host, { entries, answer }: Joining): boolean {
  const literal = literalAddress(entry, host);
  return (
    entries.includes(entry) ||
    [answer, ...answer.members.values()].some(({ address }) => hostPort(address) === literal)
  );
}

/** Returns `IP:PORT`, or undefined if the entry is a DNS name or another source. */
export function literalAddress(entry: string, { config }: Host): string | undefined {
  const { port } = config.bind;
  // Serf accepts NAME/ADDRESS.
  const text = entry.trim().replace(/^[^/:]+\//, '');
  const address =
    parseHostPort(text) ?? parseHostPort(`${text}:${port}`) ?? parseHostPort(`[${text}]:${port}`);
  return address && hostPort(address);
}

/** The value that each configuration file gives `key`. */
export function fileEntries({ files }: Host, key: string): { path: string; at: string; value: unknown }[] {
  return files.flatMap(({ path, read }) =>
    ('layer' in read ? read.layer : [])
      .filter((setting) => setting.key === key)
      .map(({ origin, value }) => ({ path, at: origin.at, value })),
  );
}

export function entriesOf(value: unknown): string[] {
  return [value].flat().filter((item): item is string => typeof item === 'string' && item !== '');
}
