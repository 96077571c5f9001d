import { expect, it } from 'vitest';
import type { DutyAnswer } from '../../../../src/api/duties.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { Duty } from '../../../../src/features/duties/core/duty.ts';
import { surveyDuties } from '../../../../src/features/duties/core/report/survey.ts';
import { leaveImpact } from '../../../../src/features/duties/leave-impact.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { host, rule } from './samples.ts';

const candidate = (name: string, digest = 'x'): MemberInfo => host(name, { duties: `vip:1:l:${digest}` });

/** A candidate that `lists` lacks never answers. */
function impactOf(members: readonly MemberInfo[], lists: Readonly<Record<string, string[]>> = {}) {
  const isCandidate = members.some(({ name }) => name === 'me');
  const local = isCandidate ? [{ duty: new Duty(rule(), 0), lease: undefined }] : [];
  const ask = (_duty: string, member: string): Promise<DutyAnswer> =>
    new Promise((resolve) => {
      const voters = lists[member];
      if (member === 'old') resolve({ result: 'unsupported' });
      if (voters)
        resolve({ result: 'answered', availability: { ready: true, quorum: false, voters, not_voting: [] } });
    });
  const surveys = surveyDuties({ self: 'me', members, local, canVote: () => true });
  return leaveImpact(surveys, { self: 'me', members, clock: SYSTEM_CLOCK, ask });
}

const NONE = { node: 'me', voter: [], possible_voter: [], last_candidate: [] };

it('learns from the first candidate that answers whether this node is a voter', async () => {
  const members = [candidate('a'), candidate('b')];
  expect(await impactOf(members, { b: ['a', 'me'] })).toEqual({ ...NONE, voter: ['vip'] });
  expect(await impactOf(members, { b: ['a', 'b'] })).toEqual(NONE);
});

it('checks every list if the candidates disagree', async () => {
  const impact = await impactOf([candidate('a'), candidate('b', 'y')], { a: ['a'], b: ['a', 'me'] });
  expect(impact.voter).toEqual(['vip']);
});

it('stops waiting for candidates that do not answer', async () => {
  expect(await impactOf([candidate('a')])).toEqual({ ...NONE, possible_voter: ['vip'] });
});

it('reports the last candidate that can own a duty', async () => {
  const last = { ...NONE, last_candidate: ['vip'] };
  expect(await impactOf([host('me')])).toEqual(last);
  expect(await impactOf([host('me'), host('a', {}, { status: 'failed' })])).toEqual(last);
  expect(await impactOf([host('me'), host('a')])).toEqual(NONE);
  expect(await impactOf([host('a')])).toEqual(NONE);
});

it('skips failed candidates and older releases, and prefers its own list', async () => {
  const failed = [...'abcd'].map((name) => ({ ...candidate(name), status: 'failed' as const }));
  const voter = { ...NONE, voter: ['vip'] };
  expect(await impactOf([...failed, candidate('old'), candidate('z')], { z: ['me'] })).toEqual(voter);
  expect(
    await impactOf(
      [...'abcd', 'me'].map((name) => candidate(name)),
      { me: ['me'] },
    ),
  ).toEqual(voter);
  expect(await impactOf([candidate('old', 'y'), candidate('z')], { z: ['me'] })).toEqual(voter);
  expect(await impactOf(failed)).toEqual({ ...NONE, possible_voter: ['vip'] });
});
