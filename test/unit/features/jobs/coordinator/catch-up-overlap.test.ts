import { expect, it } from 'vitest';
import type { JobPlan, TargetState } from '../../../../../src/api/jobs.ts';
import { OverlapGuard } from '../../../../../src/features/jobs/coordinator/overlap.ts';
import { planOf } from '../core/catch-up/plans.ts';

const BOTH = ['web1', 'web2'];
const deploy = (release: string, order: number, targets = BOTH): JobPlan =>
  planOf(release, { order }, targets);
const attempt = (node: string, order: number, skipsBalancers: boolean): JobPlan =>
  planOf('v1', { order, repeats: 'current', skipsBalancers }, [node]);

/** Starts `plan` while `active` runs, in a cluster whose current run installs v1. `states` gives the targets' states at a time. */
async function outcome(
  plan: JobPlan,
  active: JobPlan,
  states: (now: number) => TargetState[],
): Promise<string> {
  let now = 0;
  let state = 'running';
  const after = (ms: number, wake: () => void): (() => void) => {
    now += ms;
    queueMicrotask(wake);
    return () => undefined;
  };
  const ask = async (_member: string, topic: string, { job }: { job?: string }): Promise<object> => {
    const open = job === active.request.job ? [{ id: 'active', coordinator: 'lb' }] : [];
    if (topic === 'job-survey') return { open, latest: [], stored: [] };
    if (topic === 'job-cancel') state = 'cancelled';
    const targets = states(now).map((each, at) => ({ node: active.request.targets[at], state: each }));
    return { page: { state, targets, run: { plan: active } } };
  };
  const host = {
    self: 'a',
    clock: { now: () => now, wall: () => 0, after },
    followedJobs: () => ['deploy', 'assets'],
    currentRun: () => ({ order: 1, args: ['v1'] }),
  };
  const peers = { members: new Map(), clusterFor: () => ({}), isAlive: () => true, ask };
  const guard = new OverlapGuard(host as never, peers as never, { summaries: () => [] });
  return guard
    .admit(plan, async () => (state === 'running' ? 'starts' : 'replaces'))
    .catch(({ code }) => code);
}

it.each<[string, JobPlan, JobPlan, TargetState[], string]>([
  ['a rollback of a failing canary', deploy('v1', 3), deploy('v2', 2), ['checking', 'waiting'], 'replaces'],
  ['another release', deploy('v3', 3), deploy('v2', 2), ['checking', 'waiting'], 'ERR_JOB_BUSY'],
  ['a rollback during the script', deploy('v1', 3), deploy('v2', 2), ['running', 'waiting'], 'ERR_JOB_BUSY'],
  [
    'a rollback after the canary',
    deploy('v1', 3),
    deploy('v2', 2),
    ['succeeded', 'checking'],
    'ERR_JOB_BUSY',
  ],
  ['a second rollback', deploy('v1', 3), deploy('v1', 2), ['checking', 'waiting'], 'ERR_JOB_BUSY'],
  [
    'a rollback of another host',
    deploy('v1', 3, ['web2']),
    deploy('v2', 2),
    ['checking', 'waiting'],
    'ERR_JOB_BUSY',
  ],
  ['a deploy during an attempt', deploy('v2', 3), attempt('web1', 1, true), ['running'], 'replaces'],
  ['an attempt during a deploy', attempt('web3', 1, true), deploy('v2', 2), ['running'], 'ERR_JOB_BUSY'],
  [
    'two attempts in service',
    attempt('web2', 1, false),
    attempt('web1', 2, false),
    ['running'],
    'ERR_JOB_BUSY',
  ],
  ['an attempt in maintenance', attempt('web2', 1, true), attempt('web1', 2, false), ['running'], 'starts'],
])('decides on %s', async (_what, plan, active, states, expected) => {
  expect(await outcome(plan, active, () => states)).toBe(expected);
});

it('makes attempts in service take turns across jobs', async () => {
  const other = attempt('web1', 2, false);
  const active = { ...other, request: { ...other.request, job: 'assets' } };
  expect(await outcome(attempt('web2', 1, false), active, () => ['running'])).toBe('ERR_JOB_BUSY');
});

it('refuses a rollback if the canary only needed a moment to start', async () => {
  const states = (now: number): TargetState[] => [now < 1_000 ? 'checking' : 'returning', 'waiting'];
  expect(await outcome(deploy('v1', 3), deploy('v2', 2), states)).toBe('ERR_JOB_BUSY');
});

it('starts a deploy on one host only when an attempt on another host has drained it', async () => {
  let startedAt = 0;
  const states = (now: number): TargetState[] => {
    startedAt = now;
    return [now < 2_000 ? 'draining' : 'running'];
  };
  expect(await outcome(deploy('v2', 3, ['web2']), attempt('web1', 1, false), states)).toBe('starts');
  expect(startedAt).toBe(2_000);
});
