import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import {
  commonDomain,
  getentAnswers,
  withDnsDomain,
} from '../../../../../src/cli/commands/recipe/dns-domain.ts';
import { findRecipe } from '../../../../../src/recipes/find.ts';
import { folderOfTest } from '../../../../support/folder.ts';

// Without members, DNS gives no common domain.
vi.mock('../../../../../src/cli/commands/recipe/candidates.ts', () => ({ candidatesOf: async () => [] }));

const A = { name: 'a.corp.test', address: '10.0.0.1' };
const B = { name: 'b.corp.test', address: '10.0.0.2' };
const ELSEWHERE = { ...B, address: '192.0.2.2' };
const OTHER_DOMAIN = { ...B, name: 'b.lab.test' };
const members = (...nodes: string[]) => nodes.map((node, at) => ({ node, address: `10.0.0.${at + 1}` }));

it.each([
  ['both kinds of record', [A, B], [A, B], 'corp.test'],
  ['only forward records', [], [A, B], 'corp.test'],
  ['only reverse records', [A, B], [], 'corp.test'],
  ['a member without records', [A], [A], undefined],
  ['two domains', [A, OTHER_DOMAIN], [A, OTHER_DOMAIN], undefined],
  ['a name of another machine', [A], [A, ELSEWHERE], undefined],
  ['a stale reverse record', [A, B], [A, ELSEWHERE], undefined],
  ['a loopback line in /etc/hosts', [A, B], [{ ...A, address: '127.0.1.1' }, B], 'corp.test'],
  ['a forward lookup that stalls', [A, B], undefined, undefined],
])('with %s, the domain is chosen only if it is certain', async (_, reverse, forward, expected) => {
  const lookUp = async (direction) => (direction === 'reverse' ? reverse : forward);
  expect(await commonDomain(members('a', 'B'), lookUp)).toBe(expected);
});

it.each([
  [['a', 'b.corp.test'], 'corp.test'],
  [['a', 'b.lab.test'], undefined],
  [['a.corp.test'], undefined],
  [[], undefined],
])('the members %j get the domain %s', async (nodes, expected) => {
  expect(await commonDomain(members(...nodes), async () => [A, B])).toBe(expected);
});

it('reads both formats of getent', () => {
  expect(getentAnswers('10.0.0.1        A.corp.test alias\n')).toEqual([A]);
  const output = '192.0.2.2       STREAM b.corp.test\n10.0.0.2        DGRAM  \n';
  expect(getentAnswers(output)).toEqual([ELSEWHERE, B]);
});

it.each([
  ['keeps the installed domain', {}, 'corp.test'],
  ['drops the installed domain on request', { domain: '' }, ''],
])('without a common domain, the recipe %s', async (_title, given, expected) => {
  const choiceOf = (values: object) => ({ values: new Map(Object.entries(values)), tags: new Map() });
  const recipe = findRecipe(join(import.meta.dirname, '../../../../../handlers-examples'), 'hosts');
  const request = {
    recipe,
    source: 'hosts',
    name: 'hosts',
    directory: folderOfTest(),
    choice: choiceOf(given),
  };
  const context = { env: {}, out: { error: () => {} } };
  const choice = await withDnsDomain(request, choiceOf({ domain: 'corp.test' }), context as never);
  expect(choice.values.get('domain')).toBe(expected);
});
