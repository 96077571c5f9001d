import { ipText } from '../../base/address.ts';
import { byName } from '../../base/text.ts';
import type { MemberInfo } from '../../events/event.ts';
import { infoOf, type SerfMember, type SerfMemberView } from './table.ts';

/** Members as an application sees them, sorted by name. */
export function sortedInfos(members: Pick<SerfMemberView, 'values'>): MemberInfo[] {
  return [...members.values()].map(infoOf).sort(byName);
}

export function addressOf({ facts }: SerfMember): string {
  return ipText(facts.addr) ?? '?';
}
