// Groups the members' answers, and compares each group.

import type { InventoryEntry } from '../../../api/inventory.ts';
import type { MemberAnswer } from '../../../api/remote.ts';
import { compareText } from '../../../base/text.ts';
import { isForeign } from '../remote/ask.ts';
import { type Reason, reasonOf } from '../remote/reasons.ts';
import { type Comparison, compare } from './compare.ts';

type Answer = MemberAnswer<readonly InventoryEntry[]>;

export interface Group extends Comparison {
  /** Absent if the operator has selected the hosts. */
  readonly role?: string;
  readonly hosts: readonly string[];
}

interface UncomparedHost {
  readonly node: string;
  readonly reason: Reason['brief'];
  readonly fix?: string;
  /** True if the host should have been compared. */
  readonly incomplete: boolean;
}

/** The JSON of `reeve diff`. */
export interface DiffReport {
  readonly groups: readonly Group[];
  readonly not_compared: readonly UncomparedHost[];
}

export interface DiffOptions {
  /** False if all hosts form one group. */
  readonly byRole: boolean;
  readonly ignored: readonly string[];
}

export function diffReport(answers: readonly Answer[], { byRole, ignored }: DiffOptions): DiffReport {
  const isWanted = (answer: Answer): boolean => !isForeign(answer) && (!byRole || answer.role !== undefined);
  const isCompared = (answer: Answer): boolean => isWanted(answer) && answer.reply !== undefined;
  const byGroup = Map.groupBy(answers.filter(isCompared), ({ role = '' }) => (byRole ? role : ''));
  const groups = [...byGroup]
    .sort(([a], [b]) => compareText(a, b))
    .map(([role, members]): Group => {
      const hosts = members.map(({ node, reply = [] }) => ({
        node,
        entries: reply.filter(({ name }) => !ignored.includes(name)),
      }));
      return { ...(byRole && { role }), hosts: hosts.map(({ node }) => node), ...compare(hosts) };
    });
  const uncompared = answers
    .filter((answer) => !isCompared(answer))
    .map((answer): UncomparedHost => {
      const incomplete = isWanted(answer);
      const { brief, fix }: Reason =
        incomplete || isForeign(answer) ? reasonOf(answer) : { brief: 'no role' };
      return { node: answer.node, reason: brief, ...(fix && { fix }), incomplete };
    });
  return { groups, not_compared: uncompared };
}
