import { chownSync, realpathSync, statSync, symlinkSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { dropInOf } from '../../../src/recipes/drop-in.ts';
import { readRecipe } from '../../../src/recipes/recipe.ts';
import { UnitAccess } from '../../../src/system/systemd/unit-access.ts';
import { has } from '../../support/machine.ts';
import { scratch, TINY } from './samples.ts';

const files = scratch();

const SANDBOX = 'CapabilityBoundingSet=\nProtectSystem=strict\nRestrictAddressFamilies=AF_INET';

function dropIn(more: object, values: Record<string, string> = {}, unit = SANDBOX) {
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
    unit: new UnitAccess(unit),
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

  test('grants write access to the directory that a symlinked target points into', () => {
    files.put('available/shop', '');
    symlinkSync('available/shop', files.path('shop'));
    expect(dropIn({}, { target: files.path('shop') })?.opened).toBe(realpathSync(files.path('available')));
  });

  test.each([
    ['', undefined],
    ['# ProtectSystem=strict\nUser=root', undefined],
    [
      SANDBOX,
      'AmbientCapabilities CapabilityBoundingSet ReadWritePaths RestrictAddressFamilies SupplementaryGroups',
    ],
    [`${SANDBOX}\nCapabilityBoundingSet=~\nProtectSystem=no\nRestrictAddressFamilies=`, undefined],
    ['User=reeve', 'AmbientCapabilities SupplementaryGroups'],
    ['ProtectSystem=yes', undefined],
    ['ProtectSystem = full', 'ReadWritePaths'],
    ['ProtectSystem=strict\nReadWritePaths=/srv \\\n -/etc', undefined],
    ['ReadWritePaths=/etc\nReadOnlyPaths=/etc/app', 'ReadWritePaths'],
    ['CapabilityBoundingSet=~CAP_SYS_ADMIN\nRestrictAddressFamilies=~AF_PACKET', undefined],
    ['CapabilityBoundingSet=CAP_NET_RAW', 'SupplementaryGroups'],
  ])('grants only what a unit with %j lacks', (unit, expected) => {
    const service = {
      AmbientCapabilities: ['CAP_NET_RAW'],
      CapabilityBoundingSet: ['CAP_NET_RAW'],
      RestrictAddressFamilies: ['AF_PACKET'],
      SupplementaryGroups: ['$groups'],
    };
    const names = dropIn({ service }, { target: '/etc/app/file' }, unit)?.lines.map(
      (line) => line.split('=')[0],
    );
    expect(names?.sort().join(' ')).toBe(expected);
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
    // The drop-in omits root's group, so the directory needs another group.
    if (has('root')) chownSync(files.path('etc'), 0, 4321);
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
