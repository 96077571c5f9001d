import type { MemberRecord } from '../../../api/health.ts';
import { HEALTH_TAG, MAINT_TAG } from '../../../api/service.ts';
import { dutiesOf, dutyLabelsOf } from './duties.ts';
import { userTagsOf } from './search.ts';

/** The width of an average character in the largest font of the member list, in rem. */
const CHARACTER = 0.62;
/** Duty labels and tags use a smaller font. */
const LABEL_CHARACTER = 0.48;
const PADDING = 1.25;
/** A maintenance reason is free text, so only its start widens the column. */
const MAX_REASON_LENGTH = 16;
/** Longer tags are truncated, to leave room for the timelines. */
const MAX_TAGS_LENGTH = 32;
/** A name is unusually long if it exceeds both this length, and the median length by this factor. */
const USUAL_NAME_LENGTH = 20;
const USUAL_NAME_FACTOR = 1.25;

/** The tags in a member's row, with `role` first. The row shows health and maintenance in other columns. */
export function tagsTextOf(member: MemberRecord): string {
  return userTagsOf(member)
    .filter(([key]) => key !== HEALTH_TAG && key !== MAINT_TAG)
    .sort(([a], [b]) => Number(b === 'role') - Number(a === 'role') || (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(' ');
}

function usualNameLength(members: readonly MemberRecord[]): number {
  const lengths = members.map(({ name }) => name.length).sort((a, b) => a - b);
  const median = lengths[Math.floor((lengths.length - 1) / 2)] ?? 0;
  return Math.max(USUAL_NAME_LENGTH, median * USUAL_NAME_FACTOR);
}

/**
 * Estimates the widths, in rem, that the name, address and tag columns of the member list need. The browser cannot size
 * these columns, because only the visible rows are rendered. `longName` is the further width that unusually long names
 * need. They get it only if the tags leave room.
 */
export function columnWidthsOf(members: readonly MemberRecord[]): {
  name: number;
  longName: number;
  address: number;
  tags: number;
} {
  let name = 'Name'.length * CHARACTER;
  let fullName = name;
  let address = 'Address'.length * CHARACTER;
  let tags = 'Tags'.length;
  const usualLength = usualNameLength(members);
  for (const member of members) {
    const reason = Math.min(MAX_REASON_LENGTH, member.tags[MAINT_TAG]?.length ?? 0);
    const labels = dutyLabelsOf(dutiesOf(member)).reduce(
      (sum, { length }) => sum + length * LABEL_CHARACTER + PADDING,
      0,
    );
    name = Math.max(name, (Math.min(member.name.length, usualLength) + reason) * CHARACTER + labels);
    fullName = Math.max(fullName, (member.name.length + reason) * CHARACTER + labels);
    address = Math.max(address, member.address.length * CHARACTER);
    if (tags < MAX_TAGS_LENGTH) tags = Math.max(tags, tagsTextOf(member).length);
  }
  return {
    name: name + PADDING,
    longName: fullName - name,
    address: address + PADDING / 2,
    tags: Math.min(tags, MAX_TAGS_LENGTH) * LABEL_CHARACTER + PADDING,
  };
}
