import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { CodedError, messageOf } from '../../src/base/errors.ts';
import { FILTERS } from '../../src/features/render/template/filters.ts';
import { listedInstances } from '../../src/features/render/template/listed-instances.ts';
import { Switch } from '../../src/features/render/template/switch.ts';
import { compileTemplate, type Template } from '../../src/features/render/template/template.ts';
import { templateValues, type ValueSources } from '../../src/features/render/template/values.ts';
import { runAtOnce } from '../../src/system/time-slices.ts';
import { instanceEntry, type ViewEntry } from '../../src/view-policy/entries.ts';
import { host } from '../unit/features/render/samples.ts';

const START = '{% assign x = "" %}{% assign n = 0 %}{% assign key = "x" %}{% assign outer = false %}';
const PARTS = [
  '.',
  '{{ m.name }}',
  '{{ m.tags.color }}{{ m.self }}',
  '{{ x }}{{ n }}',
  '{{ [key] }}',
  '{{ vars.a }}',
  '{{ settings.a }}',
  '{{ self.tags.color }}',
  '{{ members.size }}{{ members.last.tags.color }}',
  '{{ outer.index | default: "" }}',
  '{% assign outer = forloop %}',
  '{% assign x = m.tags.color %}',
  '{% assign x = m.name | append: ",z" | split: "," %}',
  '{% assign n = n | plus: 1 %}',
  '{% assign vars = self.tags %}',
  '{% assign m = self %}',
  '{% cycle "1", "2" %}',
  '{% if forloop.last %}!{% endif %}',
  '{% if m.tags.color == "red" %}{% break %}{% endif %}',
  '{% if m.tags.color == "blue" %}{% continue %}{% endif %}',
  '{% assign side = members | only_active: "color", self.tags.color %}',
  '{% liquid\nassign x = m.port\necho n %}',
];
const BLOCKS = [
  ['{% for m in members %}LOOP', '{% endfor %}'],
  ['{% for o in members reversed %}LOOP{{ o.name }}', '{% endfor %}'],
  ['{% for m in members limit: 1 %}LOOP', '{% endfor %}'],
  ['{% assign continue = 0 %}{% for m in members offset: continue %}LOOP', '{% endfor %}'],
  ['{% if m.tags.color == "green" %}', '{% endif %}'],
  ['{% case m.tags.color %}{% when x %}', '{% else %}-{% endcase %}'],
  ['{% capture x %}', '{% endcapture %}'],
] as const;
/** A body that reads `forloop` is never replayed. */
const NO_REPLAY = '{% if forloop %}{% endif %}';

function bodyOf(depth: number): fc.Arbitrary<string> {
  const part = fc.constantFrom(...PARTS);
  const block = (): fc.Arbitrary<string> =>
    fc
      .tuple(fc.constantFrom(...BLOCKS), bodyOf(depth - 1))
      .map(([[open, close], body]) => open + body + close);
  const item =
    depth === 0 ? part : fc.oneof({ arbitrary: part, weight: 3 }, { arbitrary: block(), weight: 1 });
  return fc.array(item, { minLength: 1, maxLength: 4 }).map((parts) => parts.join(''));
}

const color = fc.constantFrom('red', 'green', 'blue', undefined);
const change = fc.record({ of: fc.constantFrom(...'abcdeabcde', 'self', 'vars', 'settings'), color });

/** Pairs of bodies that are seldom drawn, and in which a loop depends on the state of another loop. */
const RARE_BODIES = [
  ['{% assign outer = forloop %}{% for o in members %}LOOP{{ outer.index }}{% endfor %}', '.'],
  [
    '{% for o in members limit: 1 %}LOOP.{% endfor %}',
    '{% assign continue = forloop %}{% for o in members offset: continue %}LOOP{{ o.name }}{% endfor %}',
  ],
] as const;
const UNCHANGED = Array.from({ length: 2 }, () => ({ of: 'vars', color: undefined }));

function outcome(template: Template, sources: ValueSources): unknown {
  const switched = new Switch();
  try {
    const text = runAtOnce(template.renderInSteps(templateValues({ ...sources, switched }, template.known)));
    return [text, [...switched.sides]];
  } catch (error) {
    return messageOf(error).replace(/, line:.*/, '');
  }
}

function entriesOf(name: string, color: string, hasInstances: boolean): readonly ViewEntry[] {
  const member = host(name, 1, { color });
  if (!hasInstances) return [member];
  const listed = ['web', color].map((service) => ({
    node: name,
    name: service,
    port: 80,
    status: 'passing',
  }));
  const source = listedInstances(listed, (why) => new CodedError('ERR_MEMBERS_FILE', why));
  return source.instancesOf(member).map((instance) => instanceEntry(member, instance));
}

it('renders what a first render without replayed loops would, after any sequence of changes', async () => {
  const changes = fc.array(change, { minLength: 8, maxLength: 16 });
  await fc.assert(
    fc.property(bodyOf(2), bodyOf(1), fc.boolean(), changes, (first, second, hasInstances, steps) => {
      const loops = [first, second].map(
        (body) => `{% for m in members %}LOOP${body}{% endfor %}{{ x }}{{ n }}`,
      );
      const instances = '{% for i in instances %}LOOP{{ i.name }}{{ i.member.tags.color }}{% endfor %}';
      const text = START + loops.join('') + (hasInstances ? instances : '');
      const incremental = compileTemplate('test', text.replaceAll('LOOP', ''));
      const { known: _, ...plain } = compileTemplate('test', text.replaceAll('LOOP', NO_REPLAY));
      const entries = new Map([...'ab'].map((name) => [name, entriesOf(name, 'green', hasInstances)]));
      const values = new Map<string, string>();
      for (const { of, color } of steps) {
        if (of.length > 1) values.set(of, color ?? '');
        else entries.set(of, color === undefined ? [] : entriesOf(of, color, hasInstances));
        const sources = {
          self: host(values.get('self') === 'red' ? 'b' : 'a', 1, { color: values.get('self') ?? 'green' }),
          members: [...entries.keys()].sort().flatMap((name) => entries.get(name) ?? []),
          vars: new Map([['a', values.get('vars') ?? '']]),
          settings: new Map([['a', values.get('settings') ?? '']]),
          hasInstances,
        };
        expect(outcome(incremental, sources)).toEqual(outcome(plain, sources));
      }
    }),
    { numRuns: 150, examples: RARE_BODIES.map(([first, second]) => [first, second, false, UNCHANGED]) },
  );
});

const SELF = host('me', 1);
const fleet = (size: number): ViewEntry[] => Array.from({ length: size }, (_, at) => host(`h${at}`, at));

it("evaluates a loop's body only for a changed member and its successor", () => {
  const quote = vi.spyOn(FILTERS, 'quote');
  const template = compileTemplate(
    'test',
    '{% for m in members %}{% assign q = m.name | quote %}{{ q }}{{ vars.a }}{% endfor %}',
  );
  const members = fleet(50);
  const evaluations = (): number => {
    quote.mockClear();
    outcome(template, { self: SELF, members, vars: new Map([['a', '1']]) });
    return quote.mock.calls.length;
  };
  const first = evaluations();
  members.splice(20, 0, host('new', 99));
  const counts = [first, evaluations(), evaluations()];
  quote.mockRestore();
  expect(counts).toEqual([50, 2, 0]);
});

it('counts the memory of replayed passes, so that a template does not fail only after a restart', () => {
  const text = '{% for m in members %}{{ vars.a | upcase | size }}{% endfor %}';
  const template = compileTemplate('test', text);
  const members = fleet(20);
  const vars = new Map([['a', 'x'.repeat(1 << 20)]]);
  expect(outcome(template, { self: SELF, members: members.slice(0, 10), vars })).toBeInstanceOf(Array);
  expect(outcome(template, { self: SELF, members, vars })).toContain('memory alloc limit exceeded');
});
