import { byName } from '../base/text.ts';
import type { MemberInfo } from './event.ts';

/** What a node knows about a member that it has not seen since its start. */
export interface AbsenceEvidence {
  /** True if the member is known to have left or been removed. */
  readonly hasLeft: boolean;
  /** True if a removal, or a peer that kept running, shows that the member is not merely slow to start. */
  readonly isConfirmed: boolean;
  readonly isExpected: boolean;
}

interface Source {
  members(): readonly MemberInfo[];
  expectedBack(): readonly MemberInfo[];
  absentSince?(name: string): string | undefined;
}

/**
 * The member list for operators. Every failed or left member has `expectedBack`, and the list includes the members that
 * have not returned since this node started.
 */
export function membersWithAbsent(source: Source): MemberInfo[] {
  const expected = new Map(source.expectedBack().map((member) => [member.name, member]));
  const listed = source
    .members()
    .map((member) =>
      member.status === 'failed' || member.status === 'left'
        ? { ...member, expectedBack: expected.delete(member.name) }
        : member,
    );
  const unlisted = [...expected.values()].map((member) => {
    const since = source.absentSince?.(member.name);
    return { ...member, expectedBack: true, ...(since !== undefined && { since }) };
  });
  return [...listed, ...unlisted].sort(byName);
}

export function isStopped({ status, expectedBack }: Pick<MemberInfo, 'status' | 'expectedBack'>): boolean {
  return status === 'left' && expectedBack === true;
}

/** True if the member has failed or is expected back. */
export function isAbsent(member: Pick<MemberInfo, 'status' | 'expectedBack'>): boolean {
  return member.status === 'failed' || isStopped(member);
}

/** A host that has been stopped for longer than this is not just rebooting. */
export const MAX_REBOOT_MINUTES = 10;
