import { dutyStatusesOf, ownedBy } from '../../api/duties.ts';
import type { HealthProblem } from '../../api/health.ts';
import { capital } from '../../base/format.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { PartialExplanation } from './facts.ts';

interface Subject {
  /** The name that the user asked about. This name may be the name of a duty. */
  readonly node: string;
  readonly member: MemberInfo | undefined;
  readonly isSelf: boolean;
}

/**
 * Lists the duties that a member owns, and the problems of those duties. If the member is this node, lists the problems
 * of all duties.
 */
export function explainDuties(
  { node, member, isSelf }: Subject,
  problems: readonly HealthProblem[],
): PartialExplanation {
  const configured = member && dutyStatusesOf(member);
  const owned = member?.status === 'alive' ? [...ownedBy(member).keys()] : [];
  const relevant = problems.filter(
    ({ duty }) => duty !== undefined && (isSelf || duty === node || configured?.has(duty)),
  );
  return {
    sentences: [
      ...owned.map((duty) => `${node} owns the duty '${duty}'.`),
      ...relevant.map(({ text }) => `${capital(text)}.`),
    ],
    next: [...new Set(relevant.map(({ next }) => capital(next)))],
  };
}
