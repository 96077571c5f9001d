import { describe, expect, it } from 'vitest';
import {
  encodeFilters,
  MAX_CACHED_PATTERNS,
  MAX_PATTERN_LENGTH,
  QueryFilter,
} from '../../../../src/serf/queries/filter.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

const TAGS = new Map([
  ['role', 'web-eu'],
  ['empty', ''],
]);

function matches(nodes: readonly string[], tags: Readonly<Record<string, string>>, self = 'me'): boolean {
  const filter = new QueryFilter(bench({ name: self }).context);
  return filter.matches(encodeFilters(nodes, new Map(Object.entries(tags))), TAGS);
}

describe('query filters', () => {
  it('an empty list matches every member', () => expect(matches([], {})).toBe(true));

  it.each([
    [['me'], true],
    [['other', 'me'], true],
    [['m'], false],
    [['ME'], false],
  ])('node filter %j is exact: %s', (nodes, passes) => expect(matches(nodes, {})).toBe(passes));

  it.each([
    ['role', 'web', true],
    ['role', '^web$', false],
    ['role', '^web-(eu|us)$', true],
    ['role', '(?i)WEB', true],
    ['role', 'eu\\z', true],
    ['role', '[[:alpha:]]+-', true],
    ['role', '(?P<zone>eu)', true],
    ['role', '\\pL', true],
    ['role', '(?=web)', false],
    ['role', '(w)\\1', false],
    ['role', '[', false],
    ['empty', '^$', true],
    ['missing', '^$', true],
    ['missing', '.+', false],
    ['role', `.${'x?'.repeat(MAX_PATTERN_LENGTH / 2 - 1)}`, true],
    ['role', `.${'x?'.repeat(MAX_PATTERN_LENGTH / 2)}`, false],
    ['role', '\\w{4,100}', false],
    ['role', '\\w{2,100}-', true],
    ['role', '(?i)[A-Zà-ÿ]+-', true],
    ['role', '\\pL?'.repeat(9), false],
    ['role', `(?i)[${'b-\u{1e921}'.repeat(9)}]`, false],
    ['role', `(?i)[${'b-\\x{1e921}'.repeat(9)}]`, false],
    ['role', '(\\pL{1,30}){1,30}(\\pL{1,30}){1,30}(\\pL{1,30}){1,30}', false],
  ])('tag filter %s ~ %s in the dialect of Go: %s', (tag, expr, passes) => {
    expect(matches([], { [tag]: expr })).toBe(passes);
  });

  it('all must match', () => {
    expect(matches(['me'], { role: 'web', empty: '^$' })).toBe(true);
    expect(matches(['me'], { role: 'web', empty: 'x' })).toBe(false);
    expect(matches(['you'], { role: 'web' })).toBe(false);
  });

  it('share the limits of a single expression, however many a packet holds', () => {
    const many = (count: number, expr: string): Record<string, string> =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`missing${i}`, expr]));
    expect(matches([], many(8, '\\pL?'))).toBe(true);
    expect(matches([], many(9, '\\pL?'))).toBe(false);
    expect(matches([], many(20, 'x?'.repeat(50)))).toBe(true);
    expect(matches([], many(21, 'x?'.repeat(50)))).toBe(false);
  });

  it('are encoded with the node filter first, then one per tag', () => {
    const filters = encodeFilters(
      ['a'],
      new Map([
        ['role', 'x'],
        ['dc', 'y'],
      ]),
    );
    expect(filters.map((filter) => filter[0])).toEqual([0, 1, 1]);
  });

  it.each([
    ['empty', new Uint8Array(0), 'query has an empty filter'],
    ['of unknown kind', Uint8Array.of(2, 0x90), 'query has unrecognized filter type: 2'],
    ['node filter that is no list', Uint8Array.of(0, 0xc3), 'failed to decode filterNodeType: '],
    ['tag filter cut short', Uint8Array.of(1, 0x82, 0xa4), 'failed to decode filterTagType: '],
  ])('a filter that is %s does not match, is counted and warned of', (_what, bytes, text) => {
    const on = bench();
    const filter = new QueryFilter(on.context);
    expect(filter.matches([bytes], TAGS)).toBe(false);
    expect(on.texts()[0]).toMatch(text);
    expect(on.counters.get('drop:query-filter')).toBe(1);
  });

  it('an expression that cannot be compiled is counted every time and compiled once', () => {
    const on = bench();
    const filter = new QueryFilter(on.context);
    const bad = encodeFilters([], new Map([['role', '(']]));
    filter.matches(bad, TAGS);
    filter.matches(bad, TAGS);
    expect(on.counters.get('drop:query-filter')).toBe(2);
    expect(on.texts()).toHaveLength(1);
    for (let i = 0; i <= MAX_CACHED_PATTERNS; i += 1)
      filter.matches(encodeFilters([], new Map([['role', `x${i}`]])), TAGS);
    filter.matches(bad, TAGS);
    expect(on.texts()).toHaveLength(2);
  });

  it('an expression that makes backtracking engines hang is answered', () => {
    const filter = new QueryFilter(bench().context);
    const hostile = encodeFilters([], new Map([['a', '^(a+)+$']]));
    // Backtracking would take 2^500 steps, so returning at all is the proof.
    expect(filter.matches(hostile, new Map([['a', `${'a'.repeat(500)}!`]]))).toBe(false);
  });

  it('a valid expression from the cache is not counted as dropped', () => {
    const on = bench();
    const filter = new QueryFilter(on.context);
    const web = encodeFilters([], new Map([['role', 'web']]));
    expect([filter.matches(web, TAGS), filter.matches(web, TAGS)]).toEqual([true, true]);
    expect(on.counters.values.has('drop:query-filter')).toBe(false);
  });

  it('braces that are not a repetition do not lift the limit on repetitions', () => {
    expect(matches([], { role: '\\p{L}{1,100}' })).toBe(true);
    expect(matches([], { role: '\\p{L}{1,1000}' })).toBe(false);
    expect(matches([], { role: '{|w{1,1000}' })).toBe(false);
  });
});
