// Explanations for members that left and for names that are not members.

import type { Explanation } from '../../api/history.ts';
import { span } from '../../base/format.ts';
import { nearest } from '../../base/suggest.ts';
import { shellWord } from '../../base/text.ts';
import { clock } from '../../system/local-time.ts';
import { askThere, hostOf, type KnownMember, timeOf, type WhyContext } from './facts.ts';

export function explainLeft(facts: WhyContext, { address }: KnownMember): Explanation {
  const { node, self, now, history, members } = facts;
  const entry = history.statusOf(node);
  const own = members.find(({ name }) => name === self)?.address ?? '';
  const back = `To bring ${node} back, start the agent on ${hostOf(address)}. If the agent has no join address, also run on that host: reeve join ${own}`;
  if (entry?.type !== 'leave') {
    return {
      verdict: `${node} has left.`,
      sentences: [`The history on this node does not go back to when ${node} left.`],
      next: [back],
    };
  }
  const when = `${clock(entry.at, now)} (${span(now.getTime() - timeOf(entry))} ago)`;
  const isThere =
    facts.port === 'accepts' && !members.some((other) => other.name !== node && other.address === address);
  const there = isThere
    ? [`A process is listening on the port of ${node} again, but that process is not a member.`]
    : [];
  const next = isThere ? [askThere(address), back] : [back];
  if (entry.proof === undefined) {
    const sentence = `${node} itself announced that it was leaving, for example after reeve leave.`;
    return {
      verdict: `${node} left the cluster gracefully at ${when}.`,
      sentences: isThere ? [sentence, ...there] : [`${sentence} Nothing is wrong.`],
      next,
    };
  }
  const last = facts.memberHistory.findLast(
    ({ type, id }) => ['join', 'leave', 'failed'].includes(type) && id < entry.id,
  );
  const failed = last?.type === 'failed' ? last : undefined;
  const before = failed && `Earlier, ${node} failed at ${clock(failed.at, now)}: ${failed.text ?? ''}.`;
  const isLate = entry.proof === 'told';
  return {
    verdict: isLate
      ? `${node} has left. Other members reported the departure to this node at ${when}.`
      : `${node} was marked as left at ${when}: an operator ran reeve force-leave.`,
    sentences: [
      ...(before === undefined ? [] : [before]),
      isLate
        ? `${node} left gracefully, or an operator ran reeve force-leave, while this node was out of contact.`
        : `Members no longer try to reconnect to ${node}.`,
      ...there,
    ],
    next,
  };
}

/** Explains a member that has announced a leave but is still running. */
export function explainLeaving({ node }: WhyContext): Explanation {
  return {
    verdict: `${node} is leaving the cluster.`,
    sentences: [
      `${node} announced that it is leaving, or an operator ran reeve force-leave. The status becomes left once the agent is gone.`,
    ],
    next: [
      `Try again in a few seconds. If ${node} is not really leaving, its status returns to alive automatically`,
    ],
  };
}

export function explainUnknown({ node, history, memberHistory, members, now }: WhyContext): Explanation {
  const last = memberHistory.at(-1);
  if (last === undefined) {
    const like = nearest(
      node,
      members.map(({ name }) => name),
    );
    return {
      verdict: `No member is called ${node}, and the name is not in the history.`,
      sentences: like === undefined ? [] : [`Did you mean ${like}?`],
      next: ['To list all member names: reeve members'],
    };
  }
  const next = [`Show the full history of ${node}: reeve history -node=${shellWord(node)}`];
  if (last.unobserved === true && last.type !== 'update') {
    const how = last.type === 'leave' ? 'has left' : 'has been removed';
    return {
      verdict: `${node} is no longer a member: it ${how}.`,
      sentences: [`This node has not seen ${node} since this agent started.`],
      next,
    };
  }
  const end = memberHistory.findLast(({ type }) => type === 'failed' || type === 'leave');
  const change = memberHistory.findLast(({ type }) => type === 'join' || type === 'reap');
  const hasRestarted = history.entries({ types: ['start'] }).some(({ id }) => id > last.id);
  const fate =
    change?.type === 'reap'
      ? `it was removed from the member list at ${clock(change.at, now)}, ${change.text ?? ''}`
      : `it was last seen at ${clock(last.at, now)}${hasRestarted ? ', in an earlier run of this agent,' : ''} and has not come back`;
  return {
    verdict: `${node} is no longer a member: ${fate}.`,
    sentences:
      end === undefined
        ? []
        : [
            `At ${clock(end.at, now)} ${node} ${end.type === 'leave' ? 'left' : 'failed'}: ${end.text ?? ''}.`,
          ],
    next,
  };
}
