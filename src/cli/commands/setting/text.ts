// The text output of `reeve setting`.

import {
  MISSING_REASONS,
  type MissingReason,
  type SettingChange,
  type SettingList,
} from '../../../api/settings.ts';
import { plural } from '../../../base/text.ts';
import { clock } from '../../../system/local-time.ts';
import { tableLines } from '../../layout.ts';
import { clip, printable } from '../../style.ts';

/** The maximum width of a value in the table. `setting get` prints the whole value. */
const MAX_VALUE_WIDTH = 60;
/** The maximum number of members that one line names. The JSON output names all members. */
const MAX_NAMED_MEMBERS = 20;

const EXPLANATIONS: Readonly<Record<MissingReason, string>> = {
  unconfirmed: 'Not confirmed in time (these members store the change as soon as they can)',
  failed: 'Failed (these members receive the change when they return)',
  unsupported: 'Cannot store settings (Serf or an embedded member)',
  superseded: 'Already overwritten by a later change to the same key',
};

export function listText({ settings }: SettingList, now: Date): string {
  if (settings.length === 0)
    return "There are no settings. Create a setting with 'reeve setting set KEY VALUE'.";
  const rows = settings.map(({ key, value, by, node, at }) => [
    key,
    shown(value),
    printable(`${by} at ${node}`),
    clock(at, now),
  ]);
  return tableLines([['KEY', 'VALUE', 'SET BY', 'WHEN'], ...rows]).join('\n');
}

export function changeText({ key, value, members, confirmed, missing }: SettingChange): string {
  const subject = value === undefined ? `Deleted ${key}` : `Set ${key} to ${shown(value)}`;
  const lines = MISSING_REASONS.flatMap((wanted) => {
    const names = missing.filter(({ reason }) => reason === wanted).map(({ node }) => printable(node));
    if (names.length === 0) return [];
    const more = names.length > MAX_NAMED_MEMBERS ? ` and ${names.length - MAX_NAMED_MEMBERS} more` : '';
    return [`  ${EXPLANATIONS[wanted]}: ${names.slice(0, MAX_NAMED_MEMBERS).join(', ')}${more}`];
  });
  return [`${subject} on ${confirmed} of ${plural(members, 'member')}.`, ...lines].join('\n');
}

function shown(value: string): string {
  return value === '' ? '""' : clip(printable(value), MAX_VALUE_WIDTH);
}
