import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readsMaintenance } from '../../../../../src/features/render/prepare.ts';

const RECIPES = join(import.meta.dirname, '../../../../../handlers-examples');

describe('readsMaintenance', () => {
  it.each([
    ['{% if m.tags.maint %} disabled{% endif %}', true],
    ['{{ m.tags["maint"] }}', true],
    ['{% assign up = members\n | in_service %}', true],
    ['{% unless i.healthy %} down{% endunless %}', true],
    ['{% for tag in m.tags %}{{ tag }}{% endfor %}', true],
    ['{{ members | json }}', true],
    ['{{ m.name | json }} {{ m.tags.port }} {{ m.status }}', false],
    ['# no maint here {{ m.name }}', false],
    ['{% # ignores maint %}', false],
  ])('for %j is %s', (template, expected) => {
    expect(readsMaintenance(template, false)).toBe(expected);
  });

  it('counts the status of an instance, which can be maintenance', () => {
    expect(readsMaintenance('{{ i.status }}', true)).toBe(true);
  });

  it('selects the shipped templates that treat members in maintenance differently', () => {
    const selected = readdirSync(RECIPES, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.liquid'))
      .filter((path) => readsMaintenance(readFileSync(join(RECIPES, path), 'utf8'), false));
    expect(selected.map((path) => basename(path, '.liquid')).sort()).toEqual([
      'dnsmasq',
      'members',
      'nagios',
      'prometheus',
    ]);
  });
});
