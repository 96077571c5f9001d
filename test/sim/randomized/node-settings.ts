import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import { keyOf } from './keys.ts';
import type { Scenario } from './scenario.ts';

/** The number of distinct roles that are assigned to nodes as tags. */
const ROLES = 3;

/** Returns the configuration of a scenario's node. `index` starts at 0. */
export function settingsOf(scenario: Scenario, index: number): SimNodeConfig {
  const { profile, protocols, encrypted, seed, maxQueueDepth } = scenario;
  return {
    profile,
    protocolVersion: protocols[index % protocols.length] ?? 5,
    tags: { role: `r${index % ROLES}` },
    serf: { maxQueueDepth },
    ...(encrypted ? { keys: [keyOf(seed, 0).bytes] } : {}),
  };
}
