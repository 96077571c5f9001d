import { describe, expect, it } from 'vitest';
import type { EventReport, MemberResult } from '../../../../src/api/event-results.ts';
import { tryAgents } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { RESULT_TRIAL } from './results.ts';

/** `npm run sim -- agents --events` runs more seeds. */
const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);

type Bug = (report: EventReport) => EventReport | Promise<EventReport>;

const withBug =
  (bug: Bug): CreateWorkload =>
  () => ({
    onStart({ features: { operations } }) {
      const results = operations['event-results'];
      Object.assign(operations, {
        'event-results': async (request: { id: string }) => bug(await results(request)),
      });
    },
  });

const eachMember =
  (change: (member: MemberResult) => MemberResult | []): Bug =>
  (report) => ({ ...report, members: report.members.flatMap(change) });

describe('simulated waits for user events', () => {
  it('keep every invariant under random faults', async () => {
    for (const seed of SEEDS.slice(0, 10))
      expect((await tryAgents(seed, RESULT_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
  });

  it.each<[string, string, Bug]>([
    [
      'succeeded-ran',
      'a running script counted as a success',
      eachMember((one) => (one.result === 'running' ? { ...one, result: 'succeeded' } : one)),
    ],
    ['exit-zero', 'absent members were omitted', eachMember((one) => (one.result === 'absent' ? [] : one))],
    [
      'wait-ends',
      'the timeout were ignored',
      (report) =>
        report.finished && report.members.some(({ final }) => !final) ? new Promise(() => {}) : report,
    ],
    ['healed-succeeds', 'every result were unknown', eachMember((one) => ({ ...one, result: 'unknown' }))],
  ])('would violate %s if %s', async (check, _what, bug) => {
    const workloads = [...RESULT_TRIAL.workloads, withBug(bug)];
    let violation: unknown;
    for (const seed of SEEDS) violation ??= (await tryAgents(seed, { workloads })).violation;
    expect(violation).toMatchObject({ check });
  });
});
