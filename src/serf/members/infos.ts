import { ipText } from '../../base/address.ts';
import type { MemberInfo } from '../../events/event.ts';
import { infoOf, type SerfMember, type SerfMemberView } from './table.ts';

/** Members as an application sees them, sorted by name. */
export function sortedInfos(members: Pick<SerfMemberView, 'values'>): MemberInfo[] {
  const infos = [...members.values()].map(infoOf);
  return infos.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}

export function addressOf({ facts }: SerfMember): string {
  return ipText(facts.addr) ?? '?';
}
