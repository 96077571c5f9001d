import { HEALTH_TAG, MAINT_TAG, outOfService } from '../api/service.ts';
import { clock } from '../system/local-time.ts';
import { hostOf, type KnownMember, type PartialExplanation, type WhyContext } from './facts.ts';

/**
 * Explains whether an alive member is in maintenance mode or has checks that do not pass. These states can remove the
 * member from load balancers.
 */
export function explainService(facts: WhyContext, member: KnownMember): PartialExplanation | undefined {
  const { node, self } = facts;
  const there = node === self ? '' : `on ${hostOf(member.address)}, `;
  const checks = `To see the check and its output: ${there}run reeve checks`;
  const failing = `The checks of ${node} have been failing${sinceOf(facts, HEALTH_TAG)}.`;
  const why = outOfService(member);
  if (why === 'maintenance') {
    const since = sinceOf(facts, MAINT_TAG);
    const isFailing = member.tags.get(HEALTH_TAG) === 'failing';
    return {
      verdict: `${node} is alive, but out of service: it is in maintenance mode.`,
      sentences: [`In maintenance${since}: ${member.tags.get(MAINT_TAG)}.`, ...(isFailing ? [failing] : [])],
      next: [...(isFailing ? [checks] : []), `To return ${node} to service: ${there}run reeve maint off`],
    };
  }
  if (why === 'failing')
    return {
      verdict: `${node} is alive, but out of service: its checks are failing.`,
      sentences: [failing],
      next: [checks],
    };
  if (member.tags.get(HEALTH_TAG) !== 'warning') return undefined;
  const sentence = `The checks of ${node} have reported a warning${sinceOf(facts, HEALTH_TAG)}. ${node} stays in service.`;
  return { sentences: [sentence], next: [checks] };
}

/** The time when the tag last changed, if known. This node's own changes are recorded as `maint` entries, not as `update`. */
function sinceOf({ memberHistory, now }: WhyContext, tag: string): string {
  const last = memberHistory.findLast(
    ({ type, changed }) => type === tag || (type === 'update' && changed?.includes(tag)),
  );
  return last === undefined ? '' : ` since ${clock(last.at, now)}`;
}
