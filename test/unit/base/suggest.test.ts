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

  it('is a full host name with that start, rather than a later host that is one edit away', () => {
    expect(nearest('web1', ['web1.example.com', 'web2'])).toBe('web1.example.com');
  });

  it.each(['xyzzy', '', 'm', 'restart', 'x'.repeat(10_000)])('to %j is not found', (word) => {
    expect(nearest(word, WORDS)).toBeUndefined();
  });
});
