import { expect, it } from 'vitest';
import { matchEntries } from '../../../../src/handlers/config/match-edited-entries.ts';
import { parseSerfEntry } from '../../../../src/handlers/config/serf-entry.ts';

it.each([
  [
    ['a', 'a'],
    ['a', 'a', 'a'],
    [0, 1, undefined],
  ],
  [
    ['a >x', 'a >y'],
    ['a >z', 'a >x'],
    [1, 0],
  ],
  [
    ['user=a', 'query=a'],
    ['query=a >x', 'user=a >x'],
    [1, 0],
  ],
  [
    ['member-join=a', 'member-leave=a'],
    ['member-failed=a', 'member-join,user=a'],
    [1, 0],
  ],
  [
    ['user=a', 'b'],
    ['c', 'a'],
    [undefined, 0],
  ],
  [[...'aaaaa'], [...'aaaaa'], [0, 1, 2, 3, 4]],
  [['module=a.mjs'], ['a.mjs'], [undefined]],
])('continues the closest of %j for each of %j', (before, after, expected) => {
  const handlers = before.map((text, at) => ({ at, entry: parseSerfEntry(text) }));
  expect(matchEntries(handlers, after.map(parseSerfEntry)).map((one) => one?.at)).toEqual(expected);
});
