import { expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { lockoutOf } from '../../../../src/agent/warnings/lockout.ts';
import { nextStartFeature } from '../../../../src/agent/warnings/next-start.ts';

const key = (fill: number) => Buffer.alloc(32, fill);

function configWith(fill: number | undefined, more = {}): AgentConfig {
  const values = {
    keyring_file: '',
    encrypt_key_file: '',
    start_join: [],
    retry_join: ['10.0.0.1'],
    gossip_verify_incoming: true,
    gossip_verify_outgoing: true,
    ...more,
  };
  return { values, encryptKey: fill === undefined ? undefined : key(fill) } as unknown as AgentConfig;
}

const MIGRATING = { gossip_verify_incoming: false, gossip_verify_outgoing: false };

it.each([
  ['an unchanged key', 1, [1], configWith(1), 'live', 'nothing'],
  ['a deleted key', 1, [1], configWith(undefined), 'live', 'refusal'],
  ['a deleted key', 1, [1], configWith(undefined), 'absent', 'refusal'],
  ['a deleted key', 1, [1], configWith(undefined), 'none', 'warning'],
  ['a deleted keyring_file', undefined, [1], configWith(undefined), 'live', 'refusal'],
  ['another key', 1, [1], configWith(2), 'live', 'refusal'],
  ['another key', 1, [1], configWith(2), 'absent', 'warning'],
  ['another key and join address', 1, [1], configWith(2, { retry_join: ['10.0.1.1'] }), 'live', 'warning'],
  ['a key that was rotated only in memory', 1, [2], configWith(1), 'live', 'warning'],
  ['a key that follows a rotation', 1, [2, 1], configWith(2), 'live', 'nothing'],
  ['a first key', undefined, [], configWith(1), 'live', 'refusal'],
  ['a first key', undefined, [], configWith(1), 'none', 'nothing'],
  ['the first step of a migration', undefined, [], configWith(1, MIGRATING), 'live', 'nothing'],
] as const)('judges %s (row %#)', (_change, started, installed, next, peers, expected) => {
  const found = lockoutOf({ started: configWith(started), installed: installed.map(key), peers }, next);
  const verdict = found?.refusesRestart ? 'refusal' : 'warning';
  expect(found === undefined ? 'nothing' : verdict).toBe(expected);
});

it.each([
  [{ lacksFile: true, isRecorded: true, hasPeers: true }, true],
  [{ lacksFile: false, isRecorded: true, hasPeers: true }, false],
  [{ lacksFile: true, isRecorded: false, hasPeers: true }, false],
  [{ lacksFile: true, isRecorded: true, hasPeers: false }, false],
])(
  'refuses the restart of a plain service with %j: %s',
  async ({ lacksFile, isRecorded, hasPeers }, isRefused) => {
    const config = configWith(undefined);
    const host = {
      config: () => config,
      cluster: { installedKeys: () => [], peerHealth: () => ({ live: 1 }), expectedBack: () => [] },
      stores: { problems: () => [] },
      plainRule: { lacksFile: () => lacksFile, isRecorded },
    };
    const files = { paths: [], onDisk: config, refreshProblems: async () => undefined };
    const obstacle = await nextStartFeature(host as never, files, { hasPeers }).restartObstacle();
    expect(obstacle?.text.includes('plain is missing') ?? false).toBe(isRefused);
  },
);

it('allows the restart of an agent that has kept a key which its unit had lost, but still warns', async () => {
  const config = configWith(undefined);
  const host = {
    config: () => config,
    cluster: { installedKeys: () => [key(1)], peerHealth: () => ({ live: 2 }) },
    stores: { problems: () => [] },
  };
  const files = { paths: [], onDisk: config, refreshProblems: async () => undefined };
  const feature = nextStartFeature(host as never, files, undefined);
  expect([await feature.restartObstacle(), feature.problems()]).toMatchObject([undefined, [{ what: 'key' }]]);
});
