// Finds the members whose lines make a renderer's `check` command fail, so that the file can be written with the
// remaining members.

import { type LeftOut, REJECTED } from '../../api/renderers.ts';
import { nodeOf, type ViewEntry } from '../../view-policy/entries.ts';

/**
 * The maximum number of members that can be left out because the check rejects them. If the check rejects more members,
 * the cause is probably not the values of individual members.
 */
export const MAX_REJECTED = 16;

/**
 * This limit applies instead of `MAX_REJECTED` until the check command has accepted a file. The limit is lower,
 * because the check command itself may be broken.
 */
const MAX_REJECTED_BEFORE_SUCCESS = 4;

/**
 * Runs the check command on a file with these members. Resolves with the check's error message, or with undefined if
 * the check accepts the file.
 */
export type Trial = (members: readonly ViewEntry[]) => Promise<string | undefined>;

/**
 * Bisects `members` to find the members that make the check fail. Returns undefined if too many members are
 * responsible.
 * @param present the current file. The search starts from the members in this file. Other configuration may refer to
 * those members, and the check would then reject every file that omits them.
 */
export async function findRejected(
  members: readonly ViewEntry[],
  present: string,
  trial: Trial,
): Promise<readonly LeftOut[] | undefined> {
  const accepted = new Set<ViewEntry>();
  const rejected: LeftOut[] = [];
  const hasTooManyRejected = (): boolean =>
    rejected.length > (accepted.size === 0 ? MAX_REJECTED_BEFORE_SUCCESS : MAX_REJECTED);
  const add = async (group: readonly ViewEntry[]): Promise<void> => {
    const [first] = group;
    if (first === undefined || hasTooManyRejected()) return;
    const tried = new Set([...accepted, ...group]);
    const message = await trial(members.filter((member) => tried.has(member)));
    if (message === undefined) for (const member of group) accepted.add(member);
    else if (group.length === 1) rejected.push({ name: first.name, why: `${REJECTED}: ${message}` });
    else {
      await add(group.slice(0, group.length >> 1));
      await add(group.slice(group.length >> 1));
    }
  };
  const words = new Set(present.split(/[^\w.-]+/));
  const isPresent = (entry: ViewEntry): boolean =>
    words.has(nodeOf(entry)) && (entry.instance === undefined || words.has(entry.instance.name));
  await add(members.filter(isPresent));
  await add(members.filter((entry) => !isPresent(entry)));
  return hasTooManyRejected() || accepted.size === 0 || rejected.length === 0 ? undefined : rejected;
}
