import type { RequestOf } from '../../api/operations.ts';
import { CodedError } from '../../base/errors.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import { tagTests } from '../../system/expressions.ts';

type Filters = Pick<RequestOf<'on-members'>, 'nodes' | 'tags' | 'remaining'>;

const problem = (text: string): CodedError => new CodedError('ERR_REMOTE_TARGETS', text);

const isGone = ({ status, expectedBack }: MemberInfo): boolean => status === 'left' && expectedBack !== true;

/**
 * Returns the members that pass all filters, including those that are expected back.
 * @throws CodedError `ERR_REMOTE_TARGETS` if no member does, or if a named host is not a member
 */
export function selectMembers(
  { nodes, tags, remaining }: Filters,
  members: readonly MemberInfo[],
): readonly MemberInfo[] {
  if (remaining !== undefined) {
    const names = new Set(remaining);
    return members.filter(({ name }) => names.has(name));
  }
  const named = new Set(nodes);
  const current = members.filter((member) => !isGone(member));
  const [unknown] = named.difference(new Set(current.map(({ name }) => name)));
  if (unknown !== undefined)
    throw problem(`'${unknown}' is not a member of the cluster, so no host was asked; see 'reeve members'`);
  const tests = tagTests(tags, problem);
  const selected = current
    .filter((member) => (named.size > 0 ? named.has(member.name) : !isAbsentEphemeral(member)))
    .filter((member) => tests.every((test) => test(member)));
  if (selected.length > 0) return selected;
  throw problem("No member matches the filters; check them with 'reeve members'");
}
