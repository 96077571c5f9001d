import { chownSync, statSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { dropInOf } from '../../../../src/cli/recipes/drop-in.ts';
import { readRecipe } from '../../../../src/cli/recipes/recipe.ts';
import { scratch, TINY } from './samples.ts';

const files = scratch();

function dropIn(more: object, values: Record<string, string> = {}) {
  const options = {
    ...TINY.options,
    groups: { what: 'Groups', grammar: 'word', list: true, default: 'redis' },
  };
  files.put('tiny/recipe.json', JSON.stringify({ ...TINY, options, ...more }));
  const choice = { values: new Map(Object.entries(values)), tags: undefined };
  return dropInOf({
    recipe: readRecipe(files.path('tiny')),
    name: 'n',
    choice,
    hasGroup: (name) => name !== 'absent',
  });
}

describe('the systemd drop-in of a recipe', () => {
  const groups = { writable: 'nothing', service: { SupplementaryGroups: ['$groups?'] } };

  test('contains the directives of the recipe and the directory of its target', () => {
    const service = {
      CapabilityBoundingSet: ['CAP_NET_ADMIN', 'CAP_NET_RAW'],
      SupplementaryGroups: ['$groups'],
    };
    expect(dropIn({ service })?.lines).toEqual([
      'CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW',
      'SupplementaryGroups=redis',
      'ReadWritePaths=-/nowhere',
    ]);
  });

  test('is not needed if the only directive has no values', () => {
    expect(dropIn(groups, { groups: '' })).toBeUndefined();
  });

  test('leaves out a group that does not exist, and reports it', () => {
    expect(dropIn(groups, { groups: 'absent,adm' })).toMatchObject({
      lines: ['SupplementaryGroups=adm'],
      missingGroups: ['absent'],
    });
  });

  test("adds the group of the target's directory", () => {
    files.put('etc/present', '');
    // Root's own group would be left out.
    if (process.getuid?.() === 0) chownSync(files.path('etc'), 0, 4321);
    const more = { writable: 'nothing', service: { SupplementaryGroups: ['$target_group?'] } };
    expect(dropIn(more, { target: files.path('etc/file') })?.lines).toEqual([
      `SupplementaryGroups=${statSync(files.path('etc')).gid}`,
    ]);
    expect(dropIn(more, { target: '/file' })).toBeUndefined();
  });

  test('cannot contain a directive that would replace a setting of the unit', () => {
    expect(() => dropIn({ service: { User: ['redis'] } })).toThrow("'service.User' is not supported");
  });
});
