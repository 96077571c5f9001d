import { hostPort } from '../../../base/address.ts';
import type { Facts } from './facts.ts';
import type { Wish } from './wish.ts';

/** Decides which join addresses (seeds) a host saves. The functions are pure. */

/** The keys through which an agent finds a cluster. */
export const JOIN_KEYS = ['retry_join', 'start_join', 'anchors', 'discover'] as const;

/** Returns the fragment with the join addresses that the host needs. */
export function withSeeds(facts: Facts, wish: Wish, replacesKeys: boolean): Record<string, unknown> {
  const fragment = { ...facts.fragment };
  if (wish.newCluster) for (const key of JOIN_KEYS) delete fragment[key];
  const seeds = newSeeds(facts, wish, replacesKeys);
  if (seeds.some((seed) => !facts.host.config.values.retry_join.includes(seed)))
    fragment['retry_join'] = [...new Set([...seeds, ...entriesOf(fragment['retry_join'])])];
  return fragment;
}

function newSeeds({ host, agent }: Facts, wish: Wish, replacesKeys: boolean): readonly string[] {
  const remembersPeers = host.launch.isService && host.config.values.state_dir !== '';
  switch (wish.mode) {
    case 'init':
      return [];
    case 'address':
      // A running service would report a new join address as a change that needs a restart.
      return agent !== undefined && remembersPeers ? [] : wish.entries;
    case 'token':
      // The command itself joins the service. The token's seeds would undo a later `reeve leave`.
      if (remembersPeers) return wish.entries;
      // A member needs no seeds either. The agent tries its seeds in turn, and a dead seed takes ten seconds.
      if (agent !== undefined && agent.keys.length > 0 && !replacesKeys) return wish.entries;
      return [hostPort(wish.answer.address), ...wish.entries, ...wish.token.addresses.map(hostPort)];
  }
}

function entriesOf(value: unknown): string[] {
  return [value].flat().filter((one): one is string => typeof one === 'string' && one !== '');
}
