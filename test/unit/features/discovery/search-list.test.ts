import { describe, expect, it } from 'vitest';
import { namesToQuery, parseSearchList } from '../../../../src/features/discovery/search-list.ts';

describe('the search list of resolv.conf', () => {
  it.each([
    [
      'tries the domains first below ndots',
      'search a b.\noptions rotate ndots:5',
      {},
      's.t',
      ['s.t.a', 's.t.b', 's.t'],
    ],
    ['tries the name first from ndots on', 'search a', {}, 's.t', ['s.t', 's.t.a']],
    ['does not complete an absolute name', 'search a', {}, 's.t.', ['s.t.']],
    ['uses the last list', 'search a\r\ndomain b # c\r\n; search d', {}, 's', ['s.b', 's']],
    ['defaults to the domain of the host', '', {}, 's', ['s.corp', 's']],
    ['ignores the root domain', 'search .', {}, 's', ['s']],
    ['obeys the environment', 'search a', { LOCALDOMAIN: 'x', RES_OPTIONS: 'ndots:0' }, 's', ['s', 's.x']],
  ])('%s', (_title, text, env, name, expected) => {
    expect(namesToQuery(name, parseSearchList(text, env, 'web1.corp'))).toEqual(expected);
  });
});
