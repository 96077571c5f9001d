import type { Explanation, HistoryEntry } from '../../api/history.ts';
import { nearest } from '../../base/suggest.ts';
import { shellWord } from '../../base/text.ts';
import { clock, span } from '../format.ts';
import { askThere, hostOf, type KnownMember, timeOf, type WhyContext } from './facts.ts';

/** Members that left, and names that are no members. */

/** Why a member has left. */
export function explainLeft(facts: WhyContext, { address }: KnownMember): Explanation {
  const { node, self, now, history, members } = facts;
  const entry = history.statusOf(node);
  const own = members.find(({ name }) => name === self)?.address ?? '';
  const back = `To have it back, start its agent on ${hostOf(address)}. One that knows no address to join: reeve join ${own}`;
  if (entry?.type !== 'leave') {
    return {
      verdict: `${node} has left.`,
      sentences: ['When is not on record here: the history begins later.'],
      next: [back],
    };
  }
  const when = `${clock(entry.at, now)} (${span(now.getTime() - timeOf(entry))} ago)`;
  const isThere =
    facts.port === 'accepts' && !members.some((one) => one.name !== node && one.address === address);
  const there = isThere ? ['Something listens at its port again, but is no member.'] : [];
  const next = isThere ? [askThere(address), back] : [back];
  if (entry.proof === undefined) {
    const sentence = 'It said so itself, as an agent does on reeve leave.';
    return {
      verdict: `${node} left the cluster in good order at ${when}.`,
      sentences: isThere ? [sentence, ...there] : [`${sentence} Nothing is wrong.`],
      next,
    };
  }
  const last = facts.memberHistory.findLast(
    ({ type, id }) => ['join', 'leave', 'failed'].includes(type) && id < entry.id,
  );
  const failed = last?.type === 'failed' ? last : undefined;
  const before = failed && `Before that it was failed, since ${clock(failed.at, now)}: ${failed.text ?? ''}.`;
  const isLate = entry.proof === 'told';
  return {
    verdict: isLate
      ? `${node} has left, as others told this node at ${when}.`
      : `${node} was declared gone at ${when}: somebody ran reeve force-leave.`,
    sentences: [
      ...(before === undefined ? [] : [before]),
      isLate
        ? 'It left in good order, or somebody ran reeve force-leave, while this node did not hear them.'
        : 'Nobody tries to reach it any longer.',
      ...there,
    ],
    next,
  };
}

/** A member that said that it leaves, and is still here. */
export function explainLeaving({ node }: WhyContext): Explanation {
  return {
    verdict: `${node} is leaving the cluster.`,
    sentences: ['It, or somebody with reeve force-leave, has said so. It is called left once it is gone.'],
    next: ['Ask again in a few seconds. A member that stays says so, and is alive again'],
  };
}

/** A name that no member has now. */
export function explainUnknown({ node, memberHistory, members, now }: WhyContext): Explanation {
  const last = memberHistory.at(-1);
  if (last === undefined) {
    const like = nearest(
      node,
      members.map(({ name }) => name),
    );
    return {
      verdict: `No member is called ${node}, and the history knows none either.`,
      sentences: like === undefined ? [] : [`Did you mean ${like}?`],
      next: ['reeve members lists all names'],
    };
  }
  const end = memberHistory.findLast(({ type }) => type === 'failed' || type === 'leave');
  return {
    verdict: `${node} is no member now: ${describeLastEntry(last, now)}.`,
    sentences:
      end === undefined
        ? []
        : [`At ${clock(end.at, now)} it was ${end.type === 'leave' ? 'left' : 'failed'}: ${end.text ?? ''}.`],
    next: [`See all there is: reeve history -node=${shellWord(node)}`],
  };
}

function describeLastEntry({ type, at, text }: HistoryEntry, now: Date): string {
  const when = clock(at, now);
  if (type === 'reap') return `it was forgotten at ${when}, ${text ?? ''}`;
  return `it was last heard of at ${when}, in an earlier run of this agent, and has not come back`;
}
