import { describe, expect, it } from 'vitest';
import { nearest } from '../../../src/base/suggest.ts';

const WORDS = ['event', 'force-leave', 'info', 'join', 'keygen', 'keys', 'leave', 'members', 'tags'];

describe('the nearest word', () => {
  it.each([
    ['membrs', 'members'],
    ['memebrs', 'members'],
    ['mem', 'members'],
    ['jion', 'join'],
    ['evnt', 'event'],
    ['forceleave', 'force-leave'],
    ['tag', 'tags'],
  ])('to %s is %s', (word, expected) => {
    expect(nearest(word, WORDS)).toBe(expected);
  });

  it('is one edit away, rather than a longer word with the same start', () => {
    expect(nearest('handler', ['handler_timeout', 'handlers'])).toBe('handlers');
  });

  it.each(['xyzzy', '', 'm', 'restart', 'x'.repeat(10_000)])('to %j is not found', (word) => {
    expect(nearest(word, WORDS)).toBeUndefined();
  });
});
