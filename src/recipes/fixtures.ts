// A recipe's test cases. Each case is a file `fixtures/NAME.json`, with `NAME.before` and `NAME.expected` in the same
// directory.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SettingValues } from '../api/settings.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import { textMap } from '../base/text.ts';
import type { MemberInfo } from '../events/event.ts';
import { listedInstances } from '../features/render/template/listed-instances.ts';
import { membersOf, placeholderMember } from '../features/render/template/listed-members.ts';
import { isSidecarFile } from '../system/files/read-text.ts';
import { textOfDataFile } from '../system/files/utf8.ts';
import type { InstanceSource } from '../view-policy/view.ts';
import type { Choice } from './options.ts';
import type { Recipe } from './recipe.ts';

/** The fixtures that every recipe except a duty recipe must have. */
export const REQUIRED_FIXTURES: readonly string[] = [
  'none',
  'one',
  'many',
  'failure',
  'rejoin',
  'ipv6',
  'suffixes',
  'hostile-tags',
  'hostile-names',
];

/** The required fixtures of a duty recipe, whose program receives duty transitions instead of member events. */
const DUTY_FIXTURES: readonly string[] = ['acquired', 'lost', 'twice'];

export function requiredFixtures({ duty }: Recipe): readonly string[] {
  return duty === undefined ? REQUIRED_FIXTURES : DUTY_FIXTURES;
}

/** An event, for recipes with a handler or a duty. */
export interface FixtureEvent {
  /** A member event such as `member-join`, or `duty-acquired` or `duty-lost`. */
  readonly event: string;
  readonly members: readonly MemberInfo[];
}

export interface Fixture {
  readonly name: string;
  readonly what: string;
  readonly self: MemberInfo;
  readonly members: readonly MemberInfo[];
  readonly services: InstanceSource;
  readonly settings: SettingValues;
  /** True if the fixture runs with a user's options, which may refer to settings that the fixture does not have. */
  readonly fillsSettings?: boolean;
  /** For recipes with a handler or a duty: the events, in order. */
  readonly events: readonly FixtureEvent[];
  readonly choice: Choice;
  /**
   * The members that the output must omit. Each key is a member's name. Each value is a string that the
   * reported reason for the omission must contain.
   */
  readonly leftOut: ReadonlyMap<string, string>;
  /** True if a guard is expected to block the render, so the file must stay unchanged. */
  readonly held: boolean;
  /** Matches output that differs between runs, such as the time of day. Matches are replaced with `…`. */
  readonly mask: RegExp | undefined;
  /** The content of the target file before the test. Undefined if the file does not exist at that point. */
  readonly before: Buffer | undefined;
  readonly expectedPath: string;
}

const KEYS = [
  'what',
  'self',
  'members',
  'instances',
  'settings',
  'events',
  'set',
  'tags',
  'leftOut',
  'held',
  'mask',
];

/**
 * A recipe's fixtures: first the required fixtures in their fixed order, then the other fixtures sorted by
 * name.
 * @throws CodedError `ERR_RECIPE_FIXTURE` naming the file
 */
export function readFixtures(recipe: Recipe): readonly Fixture[] {
  const folder = join(recipe.folder, 'fixtures');
  const names = existsSync(folder)
    ? readdirSync(folder)
        .filter((name) => name.endsWith('.json') && !isSidecarFile(name))
        .map((name) => name.slice(0, -'.json'.length))
    : [];
  const required = requiredFixtures(recipe);
  const order = (name: string): number => required.indexOf(name) + 1 || required.length + 1;
  return names
    .sort((a, b) => order(a) - order(b) || (a < b ? -1 : 1))
    .map((name) => readFixture(folder, name));
}

function readFixture(folder: string, name: string): Fixture {
  const path = join(folder, `${name}.json`);
  const wrong = (why: string, cause?: unknown): CodedError =>
    new CodedError('ERR_RECIPE_FIXTURE', `${path}: ${why}`, { cause });
  let root: Readonly<Record<string, unknown>>;
  try {
    root = JSON.parse(textOfDataFile(readFileSync(path))) as Readonly<Record<string, unknown>>;
  } catch (error) {
    throw wrong(messageOf(error), error);
  }
  const unknown = Object.keys(root).find((key) => !KEYS.includes(key));
  if (unknown !== undefined) throw wrong(`unknown key '${unknown}'; valid keys are ${KEYS.join(', ')}`);
  const members = membersOf(root['members'] ?? [], wrong);
  const { what, self, tags, mask } = root;
  if (typeof what !== 'string' || what === '') throw wrong("'what' must describe the fixture");
  const selfName = typeof self === 'string' ? self : (members[0]?.name ?? 'self');
  const before = join(folder, `${name}.before`);
  return {
    name,
    what,
    self: members.find((member) => member.name === selfName) ?? placeholderMember(selfName),
    members,
    services: listedInstances(root['instances'] ?? [], wrong),
    settings: textMap('settings', root['settings'], wrong),
    events: eventsOf(root['events'], wrong),
    choice: {
      values: textMap('set', root['set'], wrong),
      tags: tags === undefined ? undefined : textMap('tags', tags, wrong),
    },
    leftOut: textMap('leftOut', root['leftOut'], wrong),
    held: root['held'] === true,
    mask: typeof mask === 'string' ? new RegExp(mask, 'gm') : undefined,
    before: existsSync(before) ? readFileSync(before) : undefined,
    expectedPath: join(folder, `${name}.expected`),
  };
}

function eventsOf(value: unknown, wrong: (why: string) => CodedError): readonly FixtureEvent[] {
  if (value === undefined) return [];
  if (!Array.isArray(value)) throw wrong("'events' must be a list");
  return value.map((entry: unknown, index) => {
    const fields = (entry ?? {}) as Readonly<Record<string, unknown>>;
    const { event } = fields;
    if (typeof event !== 'string') throw wrong(`events[${index}]: 'event' must be a string`);
    // Duty events concern only the local node.
    return { event, members: event.startsWith('duty-') ? [] : membersOf(fields, wrong) };
  });
}
