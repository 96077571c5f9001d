import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LOADER } from '../../../src/cli/commands/recipe/loader.ts';
import { GRAMMARS } from '../../../src/features/render/template/grammar.ts';
import { findRecipe } from '../../../src/recipes/find.ts';
import { fragmentOf } from '../../../src/recipes/options.ts';
import { member } from '../../support/member.ts';

function hostsSpec(values: Record<string, string> = {}) {
  const recipe = findRecipe(join(import.meta.dirname, '../../../handlers-examples'), 'hosts');
  const choice = { values: new Map(Object.entries(values)), tags: undefined };
  return LOADER.renderer(fragmentOf({ recipe, name: 'hosts', directory: '/etc/reeve', choice }), 'hosts');
}

it('accepts exactly the host names, and those with underscores inside a label', () => {
  const { refuse } = hostsSpec().policy.filter;
  const parts =
    '|a|4|.|-|_|:|\n|é|a.|.1|LocalHost|loopback|broadcasthost|ip6-|localdomain|.localdomain6'.split('|');
  const names = [
    ...parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => a + b + c))),
    ...[63, 64].flatMap((length) => ['a'.repeat(length), `b.${'a'.repeat(length)}.c`]),
    ...['a', 'aa'].map((end) => 'a.'.repeat(126) + end),
  ];
  const isValid = (name: string) => GRAMMARS.hostname.test(name.replace(/(?<=[^.])_(?=[^.])/g, 'x'));
  expect(names.filter((name) => (refuse?.(member(name)) === undefined) !== isValid(name))).toEqual([]);
});

it('has a reload command only if the option is set', () => {
  expect(hostsSpec().commands.reload).toBeUndefined();
  expect(hostsSpec({ reload: 'reload dnsmasq' }).commands.reload).toEqual(['reload', 'dnsmasq']);
});
