// `event -require`: the members on which the event must succeed in a handler whose filter names it.

import { exitCodeOf, type MemberResult } from '../../../api/event-results.ts';
import { listed } from '../../../base/format.ts';
import { readTags } from '../../../base/go-values.ts';
import { isAbsent } from '../../../events/absence.ts';
import { type AgentClient, explained, failure } from '../../command.ts';

const NOT_ASKED = {
  result: 'unknown',
  final: true,
  reason: 'required, but it was not a member at the time of the event',
  handlers: [],
} as const;

export interface Verdict {
  readonly members: readonly MemberResult[];
  /** Why the requirement has certainly failed. */
  readonly unmet?: string;
}

/** Returns the names of the live and absent members with these tags. Empty only if `words` is empty. */
export async function selectRequired(client: AgentClient, words: readonly string[]): Promise<Set<string>> {
  if (words.length === 0) return new Set();
  const tags = readTags(words);
  if (tags.size < new Set(words).size)
    throw failure(
      "-require repeats a tag, and only its last value would be checked, so nothing was sent. Give the values in one flag, such as -require 'role=(web|api)'.",
    );
  const members = await explained(
    'Error selecting the members for -require',
    client.membersFiltered({ tags, absent: true }),
  );
  const current = members.filter((member) => member.status !== 'left' || isAbsent(member));
  if (current.length > 0) return new Set(current.map(({ name }) => name));
  throw failure(
    `No member matches -require ${words.join(' and ')}, so nothing was sent. Check the tags with 'reeve members'.`,
  );
}

export function checkRequired(
  results: readonly MemberResult[],
  required: ReadonlySet<string>,
  event: string,
  allowsAbsent: boolean,
): Verdict {
  const isRequired = ({ name }: MemberResult): boolean => required.has(name);
  const asked = new Set(results.map(({ name }) => name));
  const lacking = new Set(results.filter(isRequired).filter(lacksNamedHandler));
  const advice = `required, but no handler's filter names the event; add a filter such as 'user:${event}'`;
  const members: MemberResult[] = [
    ...results.map((outcome) =>
      lacking.has(outcome)
        ? { ...outcome, reason: outcome.reason ? `${outcome.reason}; ${advice}` : advice }
        : outcome,
    ),
    ...[...required].filter((name) => !asked.has(name)).map((name) => ({ name, ...NOT_ASKED })),
  ];
  if (lacking.size > 0) {
    const names = listed([...lacking].map(({ name }) => name));
    return { members, unmet: `no handler's filter names '${event}' on ${names}` };
  }
  const own = members.filter(isRequired);
  const areAbsent = own.length > 0 && own.every(({ result }) => result === 'absent');
  if (areAbsent && exitCodeOf(own, allowsAbsent) === 1)
    return { members, unmet: 'every matching member was absent. Send the event again when one is back' };
  return { members };
}

function lacksNamedHandler({ result, handlers }: MemberResult): boolean {
  return result === 'no handler' || (handlers.length > 0 && handlers.every((handler) => handler.unfiltered));
}
