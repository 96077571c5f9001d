import { describe, expect, it } from 'vitest';
import type { DutyAnswer } from '../../../../src/api/duties.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import type { DutyRule } from '../../../../src/features/duties/core/ownership.ts';
import { handoverObstacle } from '../../../../src/features/duties/handover.ts';
import { member } from '../../view-policy/samples.ts';

const candidate = (name: string, tags: Record<string, string> = {}, status: MemberInfo['status'] = 'alive') =>
  ({ ...member(name, status, { duties: 'vip', ...tags }), agent: {} }) as MemberInfo;
const OWNER = candidate('b', { 'duty.vip': '7' });
const DRAINED = candidate('b', { maint: 'x' });
const FACTS = { others: [OWNER], isIdle: true, wasHeld: true, count: 1, acquired: true, isSettled: true };
const ANOTHER = "another member to acquire the duty 'vip'";

describe('the handover of a duty', () => {
  it.each<[string, Partial<typeof FACTS>, string | undefined]>([
    ['is complete when the successor has acquired it', {}, undefined],
    ['waits for the release', { isIdle: false }, "this host to release the duty 'vip'"],
    ["waits for the successor's script", { acquired: false }, "b to acquire the duty 'vip'"],
    ['waits for a claim', { others: [candidate('b')] }, ANOTHER],
    ['waits for a member in a backoff', { others: [candidate('b', { duties: 'vip:0:b' })] }, ANOTHER],
    ['waits for every vacant position', { count: 2, others: [OWNER, candidate('c')] }, ANOTHER],
    ['needs no more owners than there are candidates', { count: 2 }, undefined],
    ['needs no successor if the host did not hold it', { wasHeld: false, acquired: false }, undefined],
    ['ends without a possible successor', { others: [DRAINED, candidate('c', {}, 'failed')] }, undefined],
    ['first allows for gossip about a candidate', { others: [DRAINED], isSettled: false }, ANOTHER],
  ])('%s', async (_title, facts, expected) => {
    const { others, isIdle, wasHeld, count, acquired, isSettled } = { ...FACTS, ...facts };
    const answer: DutyAnswer = {
      result: 'answered',
      status: { phase: 'owning', epoch: 7, why: '', acquired },
    };
    const duty = { rule: { name: 'vip', count } as DutyRule, isIdle };
    expect(await handoverObstacle(duty, wasHeld, { others, isSettled, ask: async () => answer })).toBe(
      expected,
    );
  });
});
