import type { SwimConfig } from '../../../src/swim/config.ts';

/** Limits a node to memberlist's behavior, so that it represents a Serf agent in a simulated cluster. */
export const MEMBERLIST_ONLY = {
  release: undefined,
  newsAtOnce: false,
  deaths: { asksBack: false, inquests: false, parallelProbes: false },
} as const satisfies Partial<SwimConfig>;
