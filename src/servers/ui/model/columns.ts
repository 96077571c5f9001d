import type { MemberRecord } from '../../../api/health.ts';
import { MAINT_TAG } from '../../../api/service.ts';
import { dutiesOf, dutyLabelsOf } from './duties.ts';

/** The width of an average character in the largest font of the member list, in rem. */
const CHARACTER = 0.62;
/** Duty labels use a smaller font. */
const LABEL_CHARACTER = 0.48;
const PADDING = 1.25;
/** A maintenance reason is free text, so only its start widens the column. */
const MAX_REASON_LENGTH = 16;

/**
 * Estimates the widths, in rem, that the name and address columns of the member list need. The browser cannot size
 * these columns, because only the visible rows are rendered.
 */
export function columnWidthsOf(members: readonly MemberRecord[]): { name: number; address: number } {
  let name = 0;
  let address = 0;
  for (const member of members) {
    const text = member.name.length + Math.min(MAX_REASON_LENGTH, member.tags[MAINT_TAG]?.length ?? 0);
    const labels = dutyLabelsOf(dutiesOf(member)).reduce(
      (sum, { length }) => sum + length * LABEL_CHARACTER + PADDING,
      0,
    );
    name = Math.max(name, text * CHARACTER + labels);
    address = Math.max(address, member.address.length * CHARACTER);
  }
  return { name: name + PADDING, address: address + PADDING / 2 };
}
