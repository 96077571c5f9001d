import type { SwimConfig } from '../../../src/swim/config.ts';

/** A node that does no more than memberlist: it stands for one of Serf's agents in a simulated cluster. */
export const MEMBERLIST_ONLY = {
  release: undefined,
  newsAtOnce: false,
  deaths: { asksBack: false, inquests: false, parallelProbes: false },
} as const satisfies Partial<SwimConfig>;
