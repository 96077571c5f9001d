import { type DutyAnswer, dutyStatusesOf, type LeaveImpact } from '../../api/duties.ts';
import type { MemberInfo } from '../../events/event.ts';
import { type Clock, within } from '../../system/platform/clock.ts';
import { candidateNames } from './availability.ts';
import type { DutySurvey } from './core/report/survey.ts';

/** How long a silent candidate may delay `reeve leave`. */
const MAX_WAIT_MS = 750;
const MAX_ASKED_CANDIDATES = 4;

interface ImpactSources {
  readonly self: string;
  readonly members: readonly MemberInfo[];
  readonly clock: Clock;
  readonly ask: (duty: string, member: string) => Promise<DutyAnswer>;
}

/** Finds the duties that lose a voter or their last candidate if this node leaves. */
export async function leaveImpact(
  surveys: readonly DutySurvey[],
  sources: ImpactSources,
): Promise<LeaveImpact> {
  const { self } = sources;
  const lists = await Promise.all(surveys.map((survey) => voterLists(survey, sources)));
  const isVoter = (at: number): boolean => lists[at]?.some((voters) => voters?.includes(self)) === true;
  const names = (test: (at: number, survey: DutySurvey) => boolean): string[] =>
    surveys.filter((survey, at) => test(at, survey)).map(({ name }) => name);
  return {
    node: self,
    voter: names(isVoter),
    possible_voter: names((at) => !isVoter(at) && lists[at]?.includes(undefined) === true),
    last_candidate: names(
      (_, { local, eligible }) => local !== undefined && eligible.every((node) => node === self),
    ),
  };
}

/**
 * Returns each distinct list of voters that a candidate has, or undefined for a list that none has reported. The candidates
 * must be asked, because a voter needs no configuration, and tags have only a hash of the list.
 */
function voterLists(
  survey: DutySurvey,
  { self, members, clock, ask }: ImpactSources,
): Promise<(readonly string[] | undefined)[]> {
  const candidates = new Set(candidateNames(survey));
  const byDigest = new Map<string, string[]>();
  for (const member of members) {
    const digest = candidates.has(member.name) && dutyStatusesOf(member).get(survey.name)?.votersDigest;
    if (!digest) continue;
    const group = byDigest.getOrInsert(digest, []);
    if (member.status !== 'failed') group.push(member.name);
  }
  const votersOn = async (member: string): Promise<readonly string[]> => {
    const { availability } = await ask(survey.name, member);
    if (availability === undefined) throw new Error('no list of voters');
    return availability.voters;
  };
  return Promise.all(
    [...byDigest.values()].map((group) => {
      const asked = group.includes(self) ? [self] : group.slice(0, MAX_ASKED_CANDIDATES);
      const first = Promise.any(asked.map(votersOn)).catch(() => undefined);
      return within(clock, MAX_WAIT_MS, first);
    }),
  );
}
