import type { Explanation } from '../api/history.ts';
import { shellWord } from '../base/text.ts';
import { clock } from '../system/local-time.ts';
import { askThere, hostOf, type KnownMember, type WhyContext } from './facts.ts';

/** Explains a stopped member, or a member that has not returned since this agent started. */
export function explainAbsent(
  { node, memberHistory, now, port }: WhyContext,
  { status, address }: KnownMember,
): Explanation {
  const last = memberHistory.findLast(({ type }) => ['join', 'leave', 'failed'].includes(type));
  const when = last?.type === 'leave' && last.proof === undefined ? ` at ${clock(last.at, now)}` : '';
  const isStopped = status === 'left';
  return {
    verdict: isStopped
      ? `${node} stopped${when} and is expected back.`
      : `${node} has not returned since this agent started, and is expected back.`,
    sentences: [
      isStopped
        ? `${node} left gracefully because of a signal, a reboot or a shutdown. It rejoins when its agent starts.`
        : `${node} was a member in an earlier run of this agent. No member has reported a leave, so ${node} counts as failed.`,
    ],
    next: [
      port === 'accepts'
        ? askThere(address)
        : `Check that ${hostOf(address)} is running, and start its agent`,
      `If ${node} will not return: reeve force-leave ${shellWord(node)}`,
    ],
  };
}
