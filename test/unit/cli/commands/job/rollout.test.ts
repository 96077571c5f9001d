import { expect, it } from 'vitest';
import type { JobTargets } from '../../../../../src/api/jobs.ts';
import { defaultRollout } from '../../../../../src/cli/commands/job/rollout.ts';

const ROLLING = { batch: 1, maxFailures: 0 };

it.each<[object, JobTargets['catchUp'], object]>([
  [{}, undefined, { batch: 0 }],
  [{ drain: true }, undefined, ROLLING],
  [{ reboot: true }, undefined, ROLLING],
  [{ drain: true }, { order: 0, skipsBalancers: true }, ROLLING],
  [{ drain: true }, { order: 0, skipsBalancers: true, awaitsOthers: true }, { ...ROLLING, minHealthy: 1 }],
])('a job with %j and %j defaults to %j', (flags, catchUp, expected) => {
  const targets = [{ node: 'web1', drain: false, reboot: false, signed: false, ...flags }];
  const selection = { id: '', now: '', targets, ...(catchUp && { catchUp }) };
  expect(defaultRollout(selection)).toEqual({ ...expected, drainTimeoutMs: 120_000 });
});
