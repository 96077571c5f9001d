import { expect, it } from 'vitest';
import { admissibleRefusals, waitMsOf } from '../../../../src/setup/admission/policy.ts';

const NEW_HOST = {
  timeoutMs: undefined,
  hasTerminal: true,
  isService: true,
  isClosed: true,
  hasLivePeer: false,
  key: 'none',
} as const;

it.each([
  ['a new host on a terminal', {}, 600_000],
  ['a script with -timeout', { hasTerminal: false, timeoutMs: 5_000 }, 5_000],
  ['a host whose keyring may be replaced', { isClosed: false, key: 'replaceable' }, 600_000],
] as const)('waits on %s', (_where, change, waitMs) => {
  expect(admissibleRefusals({ ...NEW_HOST, ...change })).toEqual(['key', 'closed', 'label']);
  expect(waitMsOf({ ...NEW_HOST, ...change })).toBe(waitMs);
});

it.each([
  ['in a script without -timeout', { hasTerminal: false }],
  ['with -timeout 0', { timeoutMs: 0 }],
  ['with a live peer', { hasLivePeer: true }],
  ['with a key that it must keep', { key: 'fixed' }],
  ['without the service', { isService: false }],
] as const)('does not wait %s', (_when, change) => {
  expect(admissibleRefusals({ ...NEW_HOST, ...change })).toEqual([]);
});

it('waits only for an encrypted cluster if the host allows a plain one', () => {
  expect(admissibleRefusals({ ...NEW_HOST, isClosed: false })).toEqual(['key']);
});
