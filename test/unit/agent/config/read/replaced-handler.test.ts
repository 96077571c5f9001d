import { expect, it } from 'vitest';
import { overriddenChanges } from '../../../../../src/agent/config/read/overrides.ts';
import { CONFIG_TABLE } from '../../../../../src/agent/config/table/table.ts';
import { noteText } from '../../../../../src/base/notes.ts';

const files = (runs: object) =>
  new Map(
    Object.entries(runs).map(([at, run]) => [
      at,
      [{ key: 'handlers', value: new Map([['app', { run }]]), origin: { source: 'file', at: `${at}.json` } }],
    ]),
  );

it.each([
  ['a later copy', { a: 'x' }, { a: 'x', b: 'y' }, ['b.json,a.json']],
  ['an earlier copy', { b: 'x' }, { a: 'y', b: 'x' }, ['a.json,b.json']],
  ['an identical copy', { a: 'x' }, { a: 'x', b: 'x' }, []],
  ['the first edit of a copy', { a: 'x', b: 'x' }, { a: 'x', b: 'y' }, ['b.json,a.json']],
  ['an edit of a known override', { a: 'x', b: 'y' }, { a: 'x', b: 'z' }, []],
  ['a move', { a: 'x' }, { b: 'y' }, []],
])("names both files only if a handler's override is new: %s", (_, before, after, named) => {
  const warnings = overriddenChanges(CONFIG_TABLE, files(before), files(after), []);
  expect(warnings.map(noteText).map((text) => text.match(/\w\.json/g).join())).toEqual(named);
});
