import { expect, it } from 'vitest';
import { compileTemplate } from '../../../../../src/features/render/template/template.ts';
import { templateValues } from '../../../../../src/features/render/template/values.ts';
import { runAtOnce } from '../../../../../src/system/time-slices.ts';
import { host } from '../samples.ts';

/** The members are named a, b, c and so on, and have these values of the tag `p`. The local member has 10. */
function rendered(text: string, values = ['10', '100', '9', undefined]): string {
  const members = values.map((p, at) => host('abcdef'[at], at + 1, p === undefined ? {} : { p }));
  const self = host('me', 9, { p: '10' });
  return runAtOnce(
    compileTemplate('test', text).renderInSteps(templateValues({ self, members, vars: new Map() })),
  );
}

const listOf = (filter: string) =>
  `{% assign list = members | ${filter} %}{% for m in list %}{{ m.name }}{% endfor %}`;

it.each([
  ['m.tags.p == 10', 'a'],
  ['10 == m.tags.p', 'a'],
  ['m.tags.p != 10', 'bcd'],
  ['m.tags.p == "10"', 'a'],
  ['m.tags.p == "010"', ''],
  ['m.tags.p == 0', ''],
  ['m.tags.p == blank', 'd'],
  ['m.tags.p > 9', 'ab'],
  ['m.tags.p > self.tags.p', 'b'],
  ['m.name > "b"', 'cd'],
])('the condition %s selects %j', (condition, expected) => {
  expect(rendered(`{% for m in members %}{% if ${condition} %}{{ m.name }}{% endif %}{% endfor %}`)).toBe(
    expected,
  );
});

it('a number in `when` matches a tag once, and still matches a number', () => {
  const cases = (value: string) => `{% case ${value} %}{% when 4, 10 %}x{% else %}-{% endcase %}`;
  expect(rendered(`{% for m in members %}${cases('m.tags.p')}{% endfor %}${cases('self.family')}`)).toBe(
    'x---x',
  );
});

it.each([
  ['where: "tags.p", 10', 'a'],
  ['where: "tags.p", "9"', 'c'],
  ['where: "tags.p"', 'abc'],
  ['where: "family", 4', 'abcd'],
  ['reject: "tags.p", 10', 'bcd'],
  ['sort_by_tag: "p"', 'dcab'],
  ['group_by_tag: "p"', '910100'],
])('the filter %s gives %j', (filter, expected) => {
  expect(rendered(listOf(filter))).toBe(expected);
});

it.each([
  [['10', '9', 'x'], 'abc'],
  [['1', '-2', '01', '-10'], 'dbac'],
  [['9007199254740993', '9007199254740992'], 'ba'],
])('sort_by_tag orders the values %j as %s', (values, expected) => {
  expect(rendered(listOf('sort_by_tag: "p"'), values)).toBe(expected);
});

it.each([
  ['1.1', 'a'],
  ['1.2', 'c'],
  ['"1.10"', 'b'],
  ['2', 'e'],
])('the version %s selects %j', (version, expected) => {
  const versions = ['1.1', '1.10', '1.2', '2.0', '2'];
  const loop = `{% for m in members %}{% if m.tags.p == ${version} %}{{ m.name }}{% endif %}{% endfor %}`;
  expect(rendered(loop, versions)).toBe(expected);
  expect(rendered(listOf(`where: "tags.p", ${version}`), versions)).toBe(expected);
});

it.each([
  '{% if self.tags.p == 1.10 %}{% endif %}',
  '{% if false %}{% elsif 2.0 != self.tags.p %}{% endif %}',
  '{% unless self.tags.p >= 1.10 %}{% endunless %}',
  '{% liquid\nassign wanted = 1.10\n%}',
  '{{ vars.version | default: 1.10 }}',
  listOf('where: "tags.p", 1.10'),
])('the changed literal in %j is an error that advises quotes', (text) => {
  expect(() => compileTemplate('test', text)).toThrow(/^test: .* is read as the number .*line:\d.*quotes/);
});

it.each([
  ['{{ 5 | divided_by: 2.0 }}', '2.5'],
  ['{{ 1.50 | times: self.tags.p }}', '15'],
  ['{% if self.tags.p >= 2.0 and 2.0 < self.tags.p %}x{% endif %}', 'x'],
  ['{% case "1.1" %}{% when 1.10 %}x{% else %}-{% endcase %}', '-'],
])('the literal in %j is accepted, because its change has no effect', (text, expected) => {
  expect(rendered(text)).toBe(expected);
});

it('a converted decimal tag compares as a quantity', () => {
  const loop =
    '{% for m in members %}{% assign p = m.tags.p | plus: 0 %}{% if p == 2 %}{{ m.name }}{% endif %}{% endfor %}';
  expect(rendered(loop, ['2.0', '2', '2.1'])).toBe('ab');
});
