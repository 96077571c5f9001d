// Decides which files `init` and `join` write, and how the agent applies them. The functions are pure.

import { isDeepStrictEqual } from 'node:util';
import { fixable, type Message } from '../../base/message.ts';
import { ephemeralTags } from '../../events/ephemeral.ts';
import type { GivenFlag, SetupFlags } from '../context.ts';
import type { Facts } from '../host/facts.ts';
import { type AgentState, addressOf, type Host } from '../host/host.ts';
import type { SetupRequest } from '../request.ts';
import { seedWarnings, withSeeds } from './join-addresses.ts';
import { type KeyPlan, planKeys } from './keys.ts';

const ADDRESS_KEYS = [
  ['interface', 'iface'],
  ['advertise', 'advertise'],
] as const;

export interface Decision extends KeyPlan {
  /** Undefined if the file is already correct. */
  readonly fragment: { readonly path: string; readonly text: string } | undefined;
  /** The flags that select the same address as the new fragment. */
  readonly addressFlags: readonly GivenFlag[];
  readonly warnings: readonly Message[];
}

/**
 * True if the host already belongs to the answering cluster, so that a repeated `join -new-cluster` has nothing to drop.
 * One saved peer is no proof, because that peer may have moved there while this host was stopped.
 */
export function hasMoved({ host, agent, savedPeers }: Facts, request: SetupRequest): boolean {
  if (request.mode === 'init') return false;
  const isListed = ({ name, ip }: Facts['savedPeers'][number]): boolean =>
    request.answer.addresses.get(name)?.ip === ip;
  const live = agent?.peers.filter(({ status }) => status === 'alive') ?? [];
  if (!request.answer.addresses.has(agent?.name ?? host.config.nodeName)) return false;
  if (live.length === 0) return savedPeers.length > 0 && savedPeers.every(isListed);
  return live.some(
    (member) =>
      request.answer.members.get(member.name)?.state === 'alive' &&
      isListed({ name: member.name, ...addressOf(member) }),
  );
}

export function decide(facts: Facts, request: SetupRequest): Decision {
  const { host, keyringPath, fragment: before, fragmentPath: path } = facts;
  const keys = planKeys(facts, request);
  const after = withSeeds(facts, request, keys.replacesKeys);
  const addressFlags = setAddressKeys(after, host, path, request.flags);
  if (keyringPath !== undefined && host.config.values.keyring_file === '')
    after['keyring_file'] = keyringPath;
  if (request.mode === 'token' && request.token.label !== host.config.label)
    after['label'] = request.token.label;
  if (request.newCluster && after['label'] === '') delete after['label'];
  if (request.tags.size > 0)
    after['tags'] = { ...(before['tags'] as object), ...Object.fromEntries(request.tags) };
  if (request.ephemeral) after['ephemeral'] = true;
  const text = `${JSON.stringify(after, null, 2)}\n`;
  return {
    ...keys,
    addressFlags,
    warnings: seedWarnings(facts, request),
    fragment: isDeepStrictEqual(before, after) ? undefined : { path, text },
  };
}

/**
 * Applies -iface and -advertise to the fragment at `path`, in place of an earlier choice. Returns the flags that have the
 * same effect.
 */
function setAddressKeys(
  fragment: Record<string, unknown>,
  { config }: Host,
  path: string,
  flags: SetupFlags,
): GivenFlag[] {
  if (flags.iface === '' && flags.advertise === '') return [];
  return ADDRESS_KEYS.flatMap(([key, name]) => {
    const value = flags[name];
    const current = config.values[key];
    const where = config.merged.origins.get(key)?.at(-1)?.at;
    const isForeign = current !== '' && current !== fragment[key];
    if (isForeign && value !== current && (value !== '' || key === 'advertise'))
      throw fixable(
        `${where} sets '${key}' to ${current}, which conflicts with ${path}, so nothing was changed.`,
        'Change the key there.',
      );
    delete fragment[key];
    if (value !== '') fragment[key] = value;
    return value === '' ? [] : [{ name, value }];
  });
}

export type Step = 'start' | 'restart' | 'reload';

/** @param ip the address that the host will advertise */
export function stepFor(
  agent: AgentState | undefined,
  request: SetupRequest,
  plan: Decision,
  ip: string | undefined,
): Step | undefined {
  const { tags, ephemeral } = request;
  if (agent === undefined || request.newCluster) return 'start';
  // A reload changes neither the keys nor the address.
  const moves = ip !== undefined && agent.self !== undefined && addressOf(agent.self).ip !== ip;
  if ((agent.keys.length === 0 && request.mode !== 'address') || plan.replacesKeys || moves) return 'restart';
  const lacksTag = [...tags, ...ephemeralTags(ephemeral)].some(
    ([name, value]) => agent.self?.tags.get(name) !== value,
  );
  return lacksTag || plan.fragment !== undefined ? 'reload' : undefined;
}
