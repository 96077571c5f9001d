// Excludes members whose names or tags make a render fail, so that the file can still be written with the remaining
// members.

import type { LeftOut } from '../../../api/renderers.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Steps } from '../../../system/time-slices.ts';
import { BadValueError } from '../template/bad-value.ts';

/** Maximum number of trial renders used to find the members that make a render fail. */
const MAX_TRIAL_RENDERS = 1_024;

type Render = (members: readonly MemberInfo[]) => Steps<string>;

/**
 * Renders `members`. A member is excluded if rendering that member alone causes a `BadValueError`. If an empty member
 * list also causes the error, or if every member would be excluded, the template itself is faulty and the error is
 * thrown.
 */
export function* withoutOddMembers(
  members: readonly MemberInfo[],
  render: Render,
): Steps<{ text: string; leftOut: readonly LeftOut[] }> {
  try {
    return { text: yield* render(members), leftOut: [] };
  } catch (error) {
    if (!(error instanceof BadValueError) || (yield* failureOf([], render)) instanceof BadValueError)
      throw error;
    const odd = yield* findOddMembers(members, render);
    if (odd === undefined || odd.size === 0 || odd.size === members.length) throw error;
    const text = yield* render(members.filter((member) => !odd.has(member)));
    return { text, leftOut: [...odd].map(([{ name }, why]) => ({ name, why })) };
  }
}

/**
 * Finds the members that make a render fail, by halving each group that fails. Returns the reason for each such member,
 * or undefined if the search needs too many trial renders.
 */
function* findOddMembers(
  members: readonly MemberInfo[],
  render: Render,
): Steps<ReadonlyMap<MemberInfo, string> | undefined> {
  const odd = new Map<MemberInfo, string>();
  const groups = [members];
  for (let trials = 0, group = groups.pop(); group !== undefined; trials += 1, group = groups.pop()) {
    if (trials === MAX_TRIAL_RENDERS) return undefined;
    const failure = yield* failureOf(group, render);
    const [first] = group;
    if (failure === undefined || first === undefined) continue;
    const half = group.length >> 1;
    if (half > 0) {
      groups.push(group.slice(half), group.slice(0, half));
    } else if (failure instanceof BadValueError) {
      odd.set(first, failure.why);
    } else {
      // A template that reads `members[1]` would fail for every list of only one member. Therefore fill the list with
      // copies of the member.
      const copies = members.map(() => first);
      const again = yield* failureOf(copies, render);
      if (again instanceof BadValueError) odd.set(first, again.why);
    }
  }
  return odd;
}

function* failureOf(members: readonly MemberInfo[], render: Render): Steps<unknown> {
  yield;
  try {
    yield* render(members);
    return undefined;
  } catch (error) {
    return error;
  }
}
