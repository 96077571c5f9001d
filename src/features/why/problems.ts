import { EMBEDDED_MEMBER, FOREIGN_MEMBER, isEmbedded } from '../../api/not-asked.ts';
import { capital } from '../../base/format.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Answer } from '../health/cluster-health.ts';
import type { PartialExplanation } from './facts.ts';

/** Reports that this node reaches the member only over TCP. A Serf agent cannot report that itself. */
export function explainBlockedUdp(node: string): PartialExplanation {
  return {
    sentences: [`Only TCP works between this node and ${node}; UDP is blocked.`],
    next: [`Allow UDP on the gossip port in both directions, in the firewalls of this host and of ${node}`],
  };
}

/** Lists the problems that `reeve status` shows for a live member, apart from those that `explained` already has. */
export function explainProblems(
  {
    node,
    isSelf,
    member,
  }: { readonly node: string; readonly isSelf: boolean; readonly member: MemberInfo | undefined },
  answer: Answer,
  explained: readonly string[],
): PartialExplanation {
  if (answer === 'unsupported') {
    const kind = member !== undefined && isEmbedded(member) ? EMBEDDED_MEMBER : FOREIGN_MEMBER;
    return { sentences: [`${node} cannot report its own problems (${kind}).`], next: [] };
  }
  if (typeof answer === 'string')
    return {
      sentences: [`${node} did not answer a request for its health, and may have problems.`],
      next: [`On ${node}: run 'reeve health', check the load, and check that TCP is open on the gossip port`],
    };
  const problems = answer.filter(({ text }) => !explained.includes(`${capital(text)}.`));
  return {
    sentences: problems.map(({ text }) => `${node} reports: ${text}.`),
    next: [...new Set(problems.map(({ next }) => (isSelf ? capital(next) : `On ${node}: ${next}`)))],
  };
}
