import { Liquid, Token } from 'liquidjs';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { MAX_NESTING, parse } from '../../../../../src/features/render/template/parse.ts';
import {
  compileInSteps,
  compileTemplate,
  MAX_TEMPLATE_LENGTH,
} from '../../../../../src/features/render/template/template.ts';
import { templateValues } from '../../../../../src/features/render/template/values.ts';
import { runAtOnce, runInSlices, type Steps } from '../../../../../src/system/time-slices.ts';
import { host } from '../samples.ts';

const VALUES = templateValues({ self: host('a', 1), members: [host('a', 1)], vars: new Map() });
const COUNT = 12_000;

afterEach(() => {
  vi.restoreAllMocks();
});

function counted<T>(steps: Steps<T>): { result: T; pauses: number } {
  for (let pauses = 0; ; pauses += 1) {
    const step = steps.next();
    if (step.done === true) return { result: step.value, pauses };
  }
}

const branches = (tag: string): string =>
  Array.from({ length: 1_200 }, (_, n) => `{% ${tag} ${n} %}<${n}>`).join('');

describe('a long template', () => {
  it.each([
    ['many lines', 'x {{ self.name }}\n'.repeat(COUNT), 'x a\n'],
    ['one long line', '{{ self.name }}'.repeat(COUNT), 'a'],
    ['one long block', `{% for m in members %}${'{{ m.name }}'.repeat(COUNT)}{% endfor %}`, 'a'],
    ['one liquid tag', `{% liquid\n${'assign x = self.name\necho x\n'.repeat(COUNT)}%}`, 'a'],
  ])('of %s is parsed and rendered in steps, without scanning for line numbers', (_title, text, unit) => {
    const scans = vi.spyOn(Token.prototype, 'getPosition');
    const compiled = counted(compileInSteps('t', text));
    const rendered = counted(compiled.result.renderInSteps(VALUES));
    expect(rendered.result).toBe(unit.repeat(COUNT));
    expect(compiled.pauses).toBeGreaterThan(COUNT);
    expect(rendered.pauses).toBeGreaterThan(COUNT / 100);
    expect(scans).not.toHaveBeenCalled();
  });

  it('with many errors computes the position of only the first', () => {
    const scans = vi.spyOn(Token.prototype, 'getPosition');
    expect(() => compileTemplate('t', '{{ typo }}\n'.repeat(COUNT))).toThrow('typo, line:1, col:4');
    expect(scans).toHaveBeenCalledOnce();
  });

  it('is accepted at exactly the limit when it has lines with only a tag', () => {
    const text = '{% assign x = 1 %}\n'.padEnd(MAX_TEMPLATE_LENGTH, 'x');
    expect(runAtOnce(compileTemplate('t', text).renderInSteps(VALUES))).toHaveLength(
      MAX_TEMPLATE_LENGTH - 19,
    );
  });

  it('may nest blocks up to the limit', () => {
    const nested = (depth: number): string =>
      `${'{% if true %}'.repeat(depth)}x${'{% endif %}'.repeat(depth)}`;
    expect(runAtOnce(compileTemplate('t', nested(MAX_NESTING)).renderInSteps(VALUES))).toBe('x');
    expect(() => compileTemplate('t', nested(MAX_NESTING + 1))).toThrow('nested more than 5000 levels');
  });

  it('may have a long string but not a long expression', () => {
    expect(
      runAtOnce(compileTemplate('t', `{{ "${'x'.repeat(100_000)}" | size }}`).renderInSteps(VALUES)),
    ).toBe('100000');
    expect(() => compileTemplate('t', `{{ 1${'|abs'.repeat(20_000)} }}`)).toThrow('expression is longer');
  });
});

describe('the parser', () => {
  it.each([
    ['if', `{% if n < 0 %}-${branches('elsif n ==')}{% else %}+{% endif %}`],
    ['unless', `{% unless n >= 0 %}-${branches('elsif n ==')}{% else %}+{% endunless %}`],
    ['case', `{% case n %}${branches('when')}{% when 0 %}again{% else %}+{% endcase %}`],
    ['verbatim blocks', '{% comment %}{% if %}{% endcomment %} {%- raw %}{% endif %}{% endraw -%} x'],
    ['capture', '{% capture x %}{% for i in (1..2) %}{{ n }}{% else %}-{% endfor %}{% endcapture %}{{ x }}'],
    ['liquid', '{% liquid\n# note\nif n > 0\necho n\nelse\necho "-"\nendif %}{% # a\n\n # b %}'],
  ])('gives the same result as liquidjs for %s', (_title, text) => {
    const engine = new Liquid();
    const [ours, theirs] = [runAtOnce(parse(engine, text)), engine.parse(text)];
    for (const n of [-1, 0, 499, 500, 501, 1_199, 1_200]) {
      expect(engine.renderSync(ours, { n })).toBe(engine.renderSync(theirs, { n }));
    }
  });
});

it('runs at most one slice in each turn of the event loop, however many computations wait', async () => {
  let [now, turn, isDone] = [0, 0, false];
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  const turns: number[] = [];
  function* slow(): Steps<void> {
    for (let step = 0; step < 3; step += 1) {
      now += 100;
      turns.push(turn);
      yield;
    }
  }
  const tick = (): void => {
    turn += 1;
    if (!isDone) setImmediate(tick);
  };
  tick();
  await Promise.all([slow(), slow(), slow()].map((steps) => runInSlices(steps)));
  isDone = true;
  expect(new Set(turns).size).toBe(9);
});

describe('a loop that collects all members in one string', () => {
  const members = Array.from({ length: 3_000 }, (_, n) => host(`web-${10_000 + n}`, 1));

  it.each([
    ['capture', '{% capture s %}{{ s }}{{ m.name }},{% endcapture %}'],
    ['append', "{% assign s = s | append: m.name | append: ',' %}"],
    ['prepend', "{% assign s = s | prepend: ',' | prepend: m.name %}"],
  ])('with %s compares no long string, and stays within the memory limit', (_tag, body) => {
    const template = compileTemplate(
      't',
      `{% assign s = '' %}{% for m in members %}${body}{% endfor %}{{ s }}`,
    );
    const values = templateValues({ self: host('a', 1), members, vars: new Map() });
    const first = runAtOnce(template.renderInSteps(values));
    const compare = vi.spyOn(Object, 'is');
    const second = runAtOnce(template.renderInSteps(values));
    const compared = compare.mock.calls.map(([value]) => (typeof value === 'string' ? value.length : 0));
    compare.mockRestore();
    expect(second).toBe(first);
    expect(new Set(first.split(','))).toEqual(new Set([...members.map(({ name }) => name), '']));
    expect(Math.max(...compared)).toBeLessThan(first.length / 10);
  });

  it('still fails if it doubles the string', () => {
    const text = "{% assign s = 'x' %}{% for n in (1..28) %}{% assign s = s | append: s %}{% endfor %}";
    expect(() => runAtOnce(compileTemplate('t', text).renderInSteps(VALUES))).toThrow('memory alloc limit');
  });
});
