import type { Explanation } from '../api/history.ts';
import { shellWord } from '../base/text.ts';
import { askThere, hostOf, type WhyContext } from './facts.ts';

/** Explains an absent member whose agent runs with another gossip key. Returns undefined if nothing suggests that. */
export function explainOtherKey({ node, member, members, port, keys }: WhyContext): Explanation | undefined {
  if (keys === undefined || (member?.status !== 'failed' && member?.status !== 'left')) return undefined;
  const { address } = member;
  const isTaken = members.some((one) => one.status === 'alive' && one.address === address);
  if (isTaken || port === 'refused' || port === 'silent') return undefined;
  const rejoin = `If ${node} missed a key rotation: run reeve token here, and then on ${hostOf(address)}: reeve join -force TOKEN`;
  if (keys.undecryptable.includes(address)) {
    return {
      verdict: `${node} is running, but probably has a different encryption key.`,
      sentences: [`This node receives traffic from ${address} that none of its keys can decrypt.`],
      next: [
        rejoin,
        `If this node missed the rotation: run reeve token on ${node}, and reeve join -force TOKEN here`,
        `If ${node} must stay out: reeve force-leave -prune ${shellWord(node)}`,
      ],
    };
  }
  // Until the old key is removed, only the member that lacks the new key receives traffic that it cannot decrypt.
  if (keys.installed < 2 || port !== 'accepts' || member.status !== 'failed') return undefined;
  return {
    verdict: `${node} has failed: its port accepts connections, but the agent may lack the current encryption key.`,
    sentences: [`This node has ${keys.installed} keys, so a key rotation is unfinished.`],
    next: [
      askThere(address),
      rejoin,
      'Otherwise, check whether the agent is hung, or a firewall drops UDP to the gossip port',
    ],
  };
}
