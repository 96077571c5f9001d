import { expect, it } from 'vitest';
import { adviceFor, type History } from '../../../../src/setup/join/key-advice.ts';

const NEW_HOST: History = {
  key: 'none',
  keySetting: 'SETTING',
  cluster: 'none',
  hasLivePeer: false,
  hasLeft: false,
  isClosed: true,
  isRunning: true,
};

// test/e2e/membership/join-advice.slow.test.ts follows this advice on real hosts.
it.each<[string, Partial<History>, RegExp]>([
  ['is new', {}, /host, repeat this command with -timeout 10m\.$/],
  ['ran init', { key: 'keyring' }, /settings, repeat this command with -new-cluster -timeout/],
  ['left a plain cluster', { hasLeft: true }, /settings, repeat this command with -new-cluster -timeout/],
  [
    'missed a rotation',
    { key: 'keyring', cluster: 'same' },
    /rotation, repeat this command with -force -timeout/,
  ],
  ['missed a rotation with a peer', { key: 'keyring', cluster: 'same', hasLivePeer: true }, /join -force -'/],
  [
    'missed a rotation of its own setting',
    { key: 'fixed', cluster: 'same' },
    /remove SETTING, .*stop.* with -timeout/,
  ],
  ['is in another cluster', { key: 'keyring', cluster: 'other' }, /leave'.*, and repeat .* -new-cluster/],
  ['is stopped in another cluster', { key: 'keyring', cluster: 'other', isRunning: false }, /start.*leave/],
])('advises a host that %s', (_history, history, expected) => {
  expect(adviceFor({ ...NEW_HOST, ...history }).encrypted).toMatch(expected);
});

it('does not tell a working member to leave for an agent without a key', () => {
  const member = { ...NEW_HOST, key: 'keyring', cluster: 'other', hasLivePeer: true } as const;
  expect(adviceFor(member)).toMatchObject({ closed: undefined, plain: undefined });
});

it.each([true, false])(
  'tells a host to close before a labelled cluster admits it, unless it is closed (%s)',
  (isClosed) => {
    expect(adviceFor({ ...NEW_HOST, isClosed }).labelled.includes('rm -f /etc/reeve/plain')).toBe(!isClosed);
  },
);
