import { describe, expect, it } from 'vitest';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { compose } from '../../../../../src/features/render/file/compose.ts';
import { compileTemplate } from '../../../../../src/features/render/template/template.ts';
import { host, spec } from '../samples.ts';

const siblings = [{ begin: '# BEGIN reeve g', end: '# END reeve g' }];
const BLOCK = { begin: '# BEGIN reeve f', end: '# END reeve f', comment: '#', unique: undefined, siblings };
const GOOD = [host('a', 1, { x: 'dc', n: '1' }), host('b', 2, { x: 'dc', n: '1' })];

function composed(line: string, members: readonly MemberInfo[], head = '') {
  const template = compileTemplate('t', `${head}{% for m in members %}${line}\n{% endfor %}`);
  const target = spec('/f', { block: BLOCK, vars: new Map([['dc', 'east']]) });
  const { bytes, leftOut } = compose({
    spec: target,
    template,
    self: host('a', 1),
    members,
    present: undefined,
  });
  return { lines: bytes.toString().split('\n').slice(1, -2), leftOut: leftOut.map(({ name }) => name) };
}

describe('a member whose values break a render', () => {
  it.each(['# END reeve f', '# BEGIN reeve f', '\t# END reeve f ', '# END reeve g'])(
    'is left out when it is called %j',
    (name) => {
      expect(composed('{{ m.name }}', [host(name, 3), ...GOOD])).toEqual({
        lines: ['a', 'b'],
        leftOut: [name],
      });
    },
  );

  it('is left out of a template that cannot be rendered for a single member', () => {
    const { lines } = composed(
      '{{ m.name }}',
      [host('# END reeve f', 3), ...GOOD],
      '{{ members[1].port | times: 0 }}\n',
    );
    expect(lines).toEqual(['0', 'a', 'b']);
  });

  it.each([
    ['a filter rejects its tag', '{{ m.tags.x | url_decode }}', 'dc'],
    ['a lookup by its tag fails', '{{ vars[m.tags.x] }}', 'east'],
    ['its tag makes a huge range', '{% for i in (1..m.tags.n) %}{{ i }}{% endfor %}', '1'],
  ])('is left out when %s', (_title, line, expected) => {
    const odd = host('odd', 3, { x: '%', n: '9999999999' });
    expect(composed(line, [...GOOD, odd])).toEqual({ lines: [expected, expected], leftOut: ['odd'] });
  });

  it.each([
    ['a misspelled field', '{% if m.self %}{{ m.adress }}{% endif %}', "no field 'adress'"],
    ['a misspelled variable', '{% if m.self %}{{ vars.cd }}{% endif %}', 'undefined variable'],
    ['a marker for every member', '# END reeve f', 'equals a block marker'],
  ])('is not blamed for %s', (_title, line, expected) => {
    expect(() => composed(line, GOOD)).toThrow(expected);
  });
});
