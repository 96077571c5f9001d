import { describe, expect, it } from 'vitest';
import type { DutyAnswer } from '../../../../src/api/duties.ts';
import { askAvailability, ownAvailability } from '../../../../src/features/duties/availability.ts';
import { type DutySurvey, surveyDuties } from '../../../../src/features/duties/core/report/survey.ts';
import { member } from '../../../support/member.ts';

const members = ['a', 'b', 'c'].map((name) => ({
  ...member(name, { agent: 'reeve' }),
  tags: new Map([['duties', 'cron,vip']]),
}));
const surveys = surveyDuties({ self: 'a', members, local: [], canVote: () => true });
const survey = surveys[0] as DutySurvey;

describe('the availability of a duty', () => {
  it('counts an older candidate as ready, but neither a starting nor a silent one, which is asked once', async () => {
    const older: DutyAnswer = { result: 'answered', status: { phase: 'free', epoch: 0, why: '' } };
    const answers: Record<string, DutyAnswer> = {
      a: { ...older, availability: ownAvailability('a', survey, false) },
      b: older,
    };
    const asked: string[] = [];
    const duties = await askAvailability(surveys, async (_duty, node) => {
      asked.push(node);
      return answers[node] ?? { result: 'silent' };
    });
    expect(duties[1]).toMatchObject({ serving: ['a', 'b', 'c'], ready: ['b'], older: ['b'] });
    expect(asked).toEqual(['a', 'b', 'c', 'a', 'b']);
  });

  it('reports a voter that abstains', () => {
    const voters = [
      { node: 'a', state: 'voting' },
      { node: 'b', state: 'abstaining' },
    ] as const;
    expect(ownAvailability('a', { ...survey, lease: { in_effect: true, voters } }, true)).toEqual({
      ready: true,
      quorum: false,
      voters: ['a', 'b'],
      not_voting: ['b'],
    });
  });
});
