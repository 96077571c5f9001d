import { expect, it } from 'vitest';
import { checkedTagFilters } from '../../../src/system/tag-filters.ts';

const MEMBERS = [
  { name: 'live', status: 'alive', tags: new Map([['env', 'prod']]) },
  { name: 'trial', status: 'alive', tags: new Map([['env', 'preprod']]) },
  { name: 'old', status: 'failed', tags: new Map([['env', 'preprod2']]) },
] as never;

const sent = (filter: string, filterNodes: string[] = []) =>
  checkedTagFilters({ filterNodes, filterTags: new Map([['env', filter]]) }, MEMBERS).get('env');

it("refuses a filter that matches only part of a target's value", () => {
  expect(() => sent('prod')).toThrow(/on trial \(env=preprod\), so nothing was sent; write '\^prod\$'/);
});

it.each([
  ['^prod$', [], '^prod$'],
  ['.*prod.*', [], '^(?s:.*prod.*)$'],
  ['preprod', [], '^(?s:preprod)$'],
  ['prod', ['live'], '^(?s:prod)$'],
  ['a)(b', [], 'a)(b'],
])('sends %s for the nodes %j as %s', (filter, nodes, expected) => {
  expect(sent(filter, nodes)).toBe(expected);
});
