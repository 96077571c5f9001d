import { expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { inheritedState } from '../../../../src/agent/restart/handover.ts';
import type { Handover } from '../../../../src/agent/restart/messages.ts';
import { checkedHandover } from '../../../../src/agent/restart/unit-keys.ts';

const key = (fill: number) => Buffer.alloc(32, fill);
const KEY = key(1).toString('base64');

function configWith(fill: number | undefined, more = {}): AgentConfig {
  const values = {
    keyring_file: '',
    tags_file: '',
    start_join: [],
    retry_join: ['10.0.0.1'],
    gossip_verify_incoming: true,
    ...more,
  };
  return { values, tags: new Map(), encryptKey: fill && key(fill) } as unknown as AgentConfig;
}

function handoverWith(more = {}): Handover {
  return {
    node: { alive: ['peer'], failed: [] },
    seeds: ['10.0.0.1'],
    features: {},
    tags: { current: [], configured: [] },
    keys: { current: [KEY], configured: KEY },
    ...more,
  } as unknown as Handover;
}

it.each([
  ['removes', undefined, /no longer has the gossip key/],
  ['replaces', 2, /not the key that this agent uses/],
])('refuses a unit that %s the key, and keeps the installed key at the second start', (_, fill, error) => {
  const config = configWith(fill);
  expect(() => checkedHandover(handoverWith(), config, 'refuse')).toThrow(error);
  const kept = checkedHandover(handoverWith(), config, 'keep');
  const { keys } = inheritedState({ tags: new Map(), keys: [] }, config, kept);
  expect(keys.map((bytes) => Buffer.from(bytes))).toEqual([key(1)]);
});

it('never runs an agent that has a configured key without one', () => {
  const plain = handoverWith({ keys: { current: [], configured: '' } });
  expect(() => checkedHandover(plain, configWith(1), 'keep')).toThrow(/the cluster has none/);
});

it.each([
  ['the same key', {}, configWith(1)],
  ['no key on a lone host', { node: { alive: [], failed: [] } }, configWith(undefined)],
  ['the key and the address of another cluster', {}, configWith(2, { retry_join: ['10.0.1.1'] })],
  [
    'a keyring file that the old agent could not write',
    { features: { 'unsaved-keyring': { path: '/missing/keyring', texts: [KEY] } } },
    configWith(undefined, { keyring_file: '/missing/keyring' }),
  ],
])('accepts a unit with %s', (_, more, config) => {
  const handover = handoverWith(more);
  expect(checkedHandover(handover, config, 'refuse')).toBe(handover);
});
