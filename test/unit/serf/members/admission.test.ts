import { expect, it, vi } from 'vitest';
import { MAX_TAGS_BYTES } from '../../../../src/serf/config.ts';
import { admissionError } from '../../../../src/serf/members/admission.ts';
import { facts } from '../../../support/machines/serf-parts.ts';

it.each([
  ['an IPv6 address', true, { addr: new Uint8Array(16) }],
  ['tags at the limit', true, { meta: new Uint8Array(MAX_TAGS_BYTES) }],
  ['oversized tags', false, { meta: new Uint8Array(MAX_TAGS_BYTES + 1) }],
  ['an invalid address', false, { addr: new Uint8Array(5) }],
  ['an invalid name', false, { name: 'b b' }],
])('a list whose second member has %s reaches the merge hook: %s', (_, isValid, fields) => {
  const [admit, members] = [vi.fn(), [facts('a'), { ...facts('b'), ...fields }]];
  expect(admissionError({ admit, validateNodeNames: true }, members, true) === undefined).toBe(isValid);
  expect(admit.mock.calls).toMatchObject(isValid ? [[[{ name: 'a' }, { name: 'b' }], true]] : []);
  expect(admissionError({ admit: undefined, validateNodeNames: true }, members, true)).toBeUndefined();
});
