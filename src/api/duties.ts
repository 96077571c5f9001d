import { byName } from '../base/text.ts';
import type { MemberInfo } from '../events/event.ts';
import * as s from './schema.ts';

/** Duties: what members say of them by ordinary tags, and what operators see; `reeve duty list -json` prints the records. */

/** Names the duties that a member offers, each with its weight where that is not 1: `nightly,vip:3`. */
const OFFERS_TAG = 'duties';
/** `duty.NAME` is there while a member owns NAME, and holds the epoch. */
const OWNED_PREFIX = 'duty.';

/** A larger number could not be followed by another one. */
const EPOCH = /^[1-9]\d{0,14}$/;
/** What an epoch takes at most. */
export const MAX_EPOCH_LENGTH = 999_999_999_999_999;
export const MAX_WEIGHT = 1_000;

type Tagged = Pick<MemberInfo, 'tags' | 'agent'>;

/** What is wrong with tags that people set and only duties should; undefined where there are none. */
export function strayDutyTags(names: Iterable<string>): string | undefined {
  const stray = [...names].filter((name) => name === OFFERS_TAG || name.startsWith(OWNED_PREFIX));
  if (stray.length === 0) return undefined;
  const which = stray.map((name) => `'${name}'`).join(', ');
  return `set by hand: ${which}. Other members treat such a tag as a duty of this node, so no member does the work. Delete the tag, and configure duties under the key 'duties'`;
}

/** The tags of a member that offers some duties, with their weights, and owns some, with their epochs. */
export function dutyTags(
  offers: ReadonlyMap<string, number>,
  owned: ReadonlyMap<string, number>,
): ReadonlyMap<string, string> {
  const words = [...offers].map(([name, weight]) => (weight === 1 ? name : `${name}:${weight}`));
  return new Map([
    ...(words.length === 0 ? [] : [[OFFERS_TAG, words.join(',')] as const]),
    ...[...owned].map(([name, epoch]) => [`${OWNED_PREFIX}${name}`, String(epoch)] as const),
  ]);
}

/** The duties that a member offers, with their weights. An agent of Serf can do none, whatever its tags say. */
export function offersOf({ tags, agent }: Tagged): ReadonlyMap<string, number> {
  const text = agent === undefined ? '' : (tags.get(OFFERS_TAG) ?? '');
  const offers = new Map<string, number>();
  for (const word of text.split(',')) {
    const [name = '', weight = '1'] = word.split(':');
    const number = /^\d{1,4}$/.test(weight) ? Number(weight) : 0;
    if (name !== '' && number >= 1 && number <= MAX_WEIGHT) offers.set(name, number);
  }
  return offers;
}

/** The duties that a member says it owns, with their epochs. */
export function ownedBy({ tags, agent }: Tagged): ReadonlyMap<string, number> {
  const owned = new Map<string, number>();
  if (agent === undefined) return owned;
  for (const [name, value] of tags) {
    if (name.startsWith(OWNED_PREFIX) && EPOCH.test(value))
      owned.set(name.slice(OWNED_PREFIX.length), Number(value));
  }
  return owned;
}

/** A query by which one member asks another to take a duty over; its payload is the name of the duty. */
export const DUTY_QUERY = 'reeve:duty';

/**
 * `free`: not ours. `claiming`: our epoch is announced; we own the duty once no one else does. `owning`. `releasing`: ours
 * until the program has been told that it is lost.
 */
export const DUTY_PHASES = ['free', 'claiming', 'owning', 'releasing'] as const;
export type DutyPhase = (typeof DUTY_PHASES)[number];

/** How this agent stands to a duty that it offers. */
const LOCAL_DUTY_STATUS = s.object({
  phase: s.oneOf(DUTY_PHASES),
  /** Grows with each owner, so that what is written to can refuse an old one; 0 where it is `free`. */
  epoch: s.count,
  /** Why it is so, in words. */
  why: s.text,
});

export const DUTY_RECORD = s.object({
  name: s.text,
  /** Live members that say they own it, the newest first. */
  owners: s.list(s.object({ node: s.text, epoch: s.count })),
  /** Live members that offer it, by name. */
  offered: s.list(s.object({ node: s.text, weight: s.count })),
  /** Absent where this agent does not offer it. */
  here: s.optional(LOCAL_DUTY_STATUS),
});
export type DutyRecord = s.Infer<typeof DUTY_RECORD>;

export const DUTY_LIST = s.object({ node: s.text, duties: s.list(DUTY_RECORD) });
export type DutyList = s.Infer<typeof DUTY_LIST>;

/** All duties of the live members. */
export function dutiesOf(members: readonly MemberInfo[]): readonly DutyRecord[] {
  const found = new Map<string, { owners: DutyRecord['owners']; offered: DutyRecord['offered'] }>();
  const at = (name: string) => {
    const known = found.get(name) ?? { owners: [], offered: [] };
    found.set(name, known);
    return known;
  };
  for (const member of members) {
    const { name: node, status } = member;
    if (status !== 'alive' && status !== 'leaving') continue;
    for (const [name, weight] of offersOf(member)) {
      const duty = at(name);
      duty.offered = [...duty.offered, { node, weight }];
    }
    for (const [name, epoch] of ownedBy(member)) {
      const duty = at(name);
      duty.owners = [...duty.owners, { node, epoch }].sort((a, b) => b.epoch - a.epoch);
    }
  }
  return [...found].map(([name, duty]) => ({ name, ...duty })).sort(byName);
}
