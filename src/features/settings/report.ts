// Builds the API records and the log lines for cluster settings.

import type { MissingReason, SettingChange, SettingRecord } from '../../api/settings.ts';
import { compareText, plural } from '../../base/text.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Confirmations } from './core/confirmation.ts';
import type { Copy, Entry } from './core/copy.ts';
import type { CopyChange } from './core/replica.ts';

/** The maximum number of keys or members that one line names. */
const MAX_NAMED = 10;

export function settingRecords(copy: Copy): readonly SettingRecord[] {
  return copy.live.map(({ key, value = '', by, node, at }) => ({
    key,
    value,
    by,
    node,
    at: new Date(at).toISOString(),
  }));
}

/**
 * Counts the members that have confirmed a write, and reports why each of the others has not. Members that have left
 * the cluster and failed ephemeral hosts are ignored.
 */
export function countMembers(
  members: readonly MemberInfo[],
  confirmations: Confirmations,
): Pick<SettingChange, 'members' | 'confirmed' | 'missing'> {
  const states = members
    .filter((member) => member.status === 'alive' || (member.status === 'failed' && !isEphemeral(member)))
    .map((member) => ({ node: member.name, state: confirmations.get(member.name) ?? whyNotAsked(member) }));
  const missing = states
    .flatMap(({ node, state }) =>
      state === 'confirmed' ? [] : [{ node, reason: state === 'unsaved' ? ('unconfirmed' as const) : state }],
    )
    .sort((a, b) => compareText(a.node, b.node));
  return { members: states.length, confirmed: states.length - missing.length, missing };
}

/** Returns a warning that names the members that have a write in memory, but have not saved it in time. */
export function unsavedWarnings(confirmations: Confirmations): readonly string[] {
  const names = [...confirmations].flatMap(([name, state]) => (state === 'unsaved' ? [name] : [])).sort();
  if (names.length === 0) return [];
  return [
    `the change is in effect but not saved yet on ${membersText(names)}; run 'reeve health' there to see whether the disk is slow or cannot be written`,
  ];
}

/** Returns a warning that names the stopped members, which `countMembers` ignores. */
export function stoppedWarnings(expectedBack: readonly MemberInfo[]): readonly string[] {
  const names = expectedBack.filter(({ status }) => status === 'left').map(({ name }) => name);
  if (names.length === 0) return [];
  return [`stopped members are not counted, and receive the change when they return: ${membersText(names)}`];
}

function membersText(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${plural(names.length - MAX_NAMED, 'other member')}` : '';
  return `${names.slice(0, MAX_NAMED).join(', ')}${more}`;
}

function whyNotAsked({ status, agent }: MemberInfo): MissingReason {
  if (status === 'failed') return 'failed';
  return agent === undefined ? 'unsupported' : 'unconfirmed';
}

/** A key whose value has changed. `entry` is undefined if the key was removed without a tombstone. */
export interface ChangedKey {
  readonly key: string;
  readonly entry: Entry | undefined;
}

export function changedKeys({ before, after }: CopyChange): readonly ChangedKey[] {
  return [...new Set([...before.entries.keys(), ...after.entries.keys()])]
    .map((key) => ({ key, entry: after.entries.get(key) }))
    .filter(({ key, entry }) => entry?.value !== before.entries.get(key)?.value);
}

/** Returns warnings about the writes that were lost when this member's copy changed, one warning per cause. */
export function lossWarnings({ evicted, discarded }: CopyChange): readonly string[] {
  const warnings: string[] = [];
  if (evicted.length > 0) {
    warnings.push(
      `Concurrent changes have made the cluster settings more than twice as large as their limit, so the newest values were dropped: ${keysText(evicted)}. Delete other keys, and then set the dropped keys again.`,
    );
  }
  if (discarded !== undefined) {
    const lost = ` This member's changes to the following keys had not reached the cluster and are lost: ${keysText(discarded)}.`;
    warnings.push(
      `This member was out of contact for more than 30 days, so it replaced its settings with the settings of the cluster.${discarded.length > 0 ? lost : ''}`,
    );
  }
  return warnings;
}

export function keysText(entries: readonly { readonly key: string }[]): string {
  const named = entries.slice(0, MAX_NAMED).map(({ key }) => key);
  const more = entries.length - named.length;
  return `${named.join(', ')}${more > 0 ? ` and ${plural(more, 'other key')}` : ''}`;
}
