import { expect, it } from 'vitest';
import { DB, handler, ONLY_WEB, settled, WEB } from './scene.ts';

const WEB_LIST = handler('list', 'join update leave failed', ONLY_WEB);

it.each([
  ['join update leave failed', ['list update* a', 'list leave* a']],
  ['join leave', ['list leave* a']],
  ['leave failed', []],
])('tells a handler of "%s" that a member has left its selection with %j', (types, runs) => {
  const scene = settled(handler('list', types, ONLY_WEB));
  expect([scene.event('update', 'a', DB).drain(), scene.problems]).toEqual([runs, []]);
  expect(scene.event('update', 'a', DB).drain()).toEqual([]);
});

it('sends the leave only when no handler with the same command selects the member', () => {
  const scene = settled({ ...WEB_LIST, twinSelects: ({ tags }) => tags.get('role') === 'db' });
  expect(scene.event('update', 'a', DB).drain()).toEqual(['list update* a']);
  expect(scene.event('update', 'a', { tags: new Map() }).drain()).toEqual(['list leave* a']);
});

it('adds a member again that returns to the selection', () => {
  const scene = settled(handler('list', 'join leave', ONLY_WEB));
  scene.event('update', 'a', DB).drain();
  expect(scene.event('update', 'a', WEB).drain()).toEqual(['list join* a']);
});

it('reports a failed leave for a year, until a sync repeats it', () => {
  const scene = settled(WEB_LIST).event('update', 'a', DB).end(true).end(false);
  expect(scene.pass(365 * 24 * 3_600_000).problems).toEqual(['list failed a']);
  expect(scene.sync('list').drain()).toContain('list leave* a');
  expect(scene.problems).toEqual([]);
});
