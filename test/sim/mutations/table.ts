import { ABSENCE_MUTATIONS } from './absence.ts';
import { CATCH_UP_MUTATIONS } from './catch-up.ts';
import { JOB_MUTATIONS } from './jobs.ts';
import { LEASE_MUTATIONS } from './leases.ts';
import { LOCAL_STATE_MUTATIONS } from './local-state.ts';
import type { Mutation } from './mutation.ts';
import { PATCHING_MUTATIONS } from './patching.ts';
import { SERF_MUTATIONS } from './serf.ts';
import { SERVING_MUTATIONS } from './serving.ts';
import { SETTINGS_MUTATIONS } from './settings.ts';
import { SPEED_MUTATIONS } from './speed.ts';
import { SWIM_MUTATIONS } from './swim.ts';

/** All mutations that the randomized tests must detect. */
export const MUTATIONS: readonly Mutation[] = [
  ...SWIM_MUTATIONS,
  ...SERF_MUTATIONS,
  ...SPEED_MUTATIONS,
  ...LEASE_MUTATIONS,
  ...SETTINGS_MUTATIONS,
  ...LOCAL_STATE_MUTATIONS,
  ...ABSENCE_MUTATIONS,
  ...JOB_MUTATIONS,
  ...PATCHING_MUTATIONS,
  ...CATCH_UP_MUTATIONS,
  ...SERVING_MUTATIONS,
];
