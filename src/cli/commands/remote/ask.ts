// The flags that select other members, and the request to those members.

import type { RemoteOperationName, ReplyOf, RequestOf } from '../../../api/operations.ts';
import type { MemberAnswer, MemberState } from '../../../api/remote.ts';
import { compareText } from '../../../base/text.ts';
import { type AgentClient, explained } from '../../command.ts';
import { type FlagTable, type FlagValues, filterFlag } from '../../flags.ts';

/** @param action starts the help text, as in `Reload` */
export function targetFlags(action: string) {
  return {
    node: { ...filterFlag('node', 'name', `${action} this member; may be repeated.`), offer: 'members' },
    tag: filterFlag('tag', 'key=regexp', `${action} the members whose tag matches; may be repeated.`),
  } as const satisfies FlagTable;
}

export type Targets = FlagValues<ReturnType<typeof targetFlags>>;

export function hasTargets({ node, tag }: Targets): boolean {
  return node.length + tag.length > 0;
}

/** Returns the answers in the order of the members' names. Without a filter, all members are asked. */
export async function askMembers<N extends RemoteOperationName>(
  client: AgentClient,
  { node: nodes, tag: tags }: Targets,
  operation: N,
  request: RequestOf<N>,
): Promise<readonly MemberAnswer<ReplyOf<N>>[]> {
  const call = { operation, request: JSON.stringify(request), nodes, tags };
  const answers: MemberAnswer[] = [];
  let remaining: readonly string[] = [];
  do {
    const page = await explained(
      'Error asking the members',
      client.call('on-members', { ...call, remaining }),
    );
    answers.push(...page.answers);
    ({ remaining } = page);
  } while (remaining.length > 0);
  return answers.sort((a, b) => compareText(a.node, b.node)) as MemberAnswer<ReplyOf<N>>[];
}

/** True for a member that has nothing to answer with, because it is not a reeve agent. */
export function isForeign({ state }: { readonly state: MemberState }): boolean {
  return state === 'serf' || state === 'library';
}
