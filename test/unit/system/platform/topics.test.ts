import { expect, it } from 'vitest';
import * as s from '../../../../src/api/schema.ts';
import { encodedOnce } from '../../../../src/system/platform/topics.ts';

it('encodes a message again only if a field has changed', () => {
  const codec = encodedOnce(s.object({ targets: s.texts, note: s.optional(s.text) }));
  const targets = ['a', 'b'];
  expect(codec.encode({ targets })).toBe(codec.encode({ targets }));
  for (const message of [{ targets, note: 'x' }, { targets, note: 'y' }, { targets }, { targets: ['c'] }])
    expect(codec.decode(codec.encode(message))).toEqual(message);
});
