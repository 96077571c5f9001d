import { expect, it } from 'vitest';
import { incompatiblePeers } from '../../../../src/features/discovery/incompatible-peers.ts';

const PEERS = [1, 2, 3].map((n) => ({ name: `web${n}`, address: { ip: `10.0.0.${n}`, port: 7946 } }));

it.each([
  ['is reported by a node that is alone', [], '10.0.0.3:7946', 1],
  ['is reported by two hosts that missed the same rotation', ['web1'], '10.0.0.3:7946', 1],
  ['is not a problem of the majority', ['web1', 'web2'], '10.0.0.3:7946', 0],
  ['is ignored if it comes from an unknown address', [], '10.0.0.9:7946', 0],
])('undecryptable traffic %s', (_title, alive, from, count) => {
  const cluster = {
    members: () => ['self', ...alive].map((name) => ({ name, status: 'alive' })),
    remembered: () => PEERS,
    expectedBack: () => [],
    joinFailures: () => [],
    keyEvidence: () => ({ undecryptable: [from], installed: 1 }),
  };
  expect(incompatiblePeers(cluster as never)).toHaveLength(count);
});

it.each([
  ['peer-has-no-key', [], 'has no encryption key'],
  ['different-keys', ['10.0.0.3:7946'], 'missed key rotation'],
])("explains a join that has failed with the cause '%s'", (cause, undecryptable, expected) => {
  const cluster = {
    members: () => [{ name: 'self', status: 'alive' }],
    remembered: () => PEERS,
    expectedBack: () => [],
    joinFailures: () => [{ target: PEERS[2], cause }],
    keyEvidence: () => ({ undecryptable, installed: 1 }),
  };
  expect(incompatiblePeers(cluster as never)).toMatchObject([{ text: expect.stringContaining(expected) }]);
});
