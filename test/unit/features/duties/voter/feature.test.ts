import { describe, expect, it } from 'vitest';
import {
  decodeLeaseReply,
  encodeLeaseRequest,
  type LeaseRequest,
  MAX_LEASE_MS,
} from '../../../../../src/features/duties/core/paxos-lease/messages.ts';
import { voterFeature } from '../../../../../src/features/duties/voter/feature.ts';
import type { RestartState } from '../../../../../src/system/platform/stores.ts';
import { Topics } from '../../../../../src/system/platform/topics.ts';
import { virtualHost } from '../../../../support/platform.ts';

const REQUEST: LeaseRequest = {
  type: 'propose',
  duty: 'vip',
  claim: 1,
  replaces: 0,
  sequence: 1,
  ballot: 1,
  epoch: 50,
  leaseMs: 2_000,
};

type Host = ReturnType<typeof virtualHost>;

/** Starts a voter, and lets `uptimeMs` pass. */
async function start(
  host: Host,
  uptimeMs: number,
  options?: { inherited?: RestartState; hasDirectory?: boolean },
) {
  const { clock, stores } = host.spawn(options);
  const replies: Uint8Array[] = [];
  let receive = (_from: string, _payload: Uint8Array): void => undefined;
  const topics = new Topics({
    send: (_to: string, _topic: string, payload: Uint8Array) => replies.push(payload),
    onMessage: (_topic: string, listener: typeof receive) => {
      receive = listener;
    },
  } as never);
  const feature = voterFeature({ clock, stores, topics });
  await host.pass(uptimeMs);
  const ask = async (from: string, payload = encodeLeaseRequest(REQUEST)) => {
    receive(from, payload);
    await host.pass(100);
    const reply = replies.pop();
    return reply && decodeLeaseReply(reply);
  };
  const vote = async (...request: Parameters<typeof ask>) => (await ask(...request))?.vote;
  return { feature, stores, vote, ask };
}

describe('the voter of an agent', () => {
  it('writes nothing until it votes, and remembers its vote after a crash', async () => {
    const host = virtualHost();
    const first = await start(host, MAX_LEASE_MS);
    expect(host.disk.files.size).toBe(0);
    expect(await first.vote('a')).toBe('accepted');
    const second = await start(host, 0);
    expect([await second.vote('b'), await second.vote('a')]).toEqual(['held', 'accepted']);
  });

  it('passes its votes to the next process without a state directory, and stops voting', async () => {
    const host = virtualHost();
    const first = await start(host, MAX_LEASE_MS, { hasDirectory: false });
    await first.vote('a');
    const inherited = first.stores.restartState();
    expect(await first.vote('a')).toBeUndefined();
    const second = await start(host, 0, { hasDirectory: false, inherited });
    expect([await second.vote('b'), await second.vote('a')]).toEqual(['held', 'accepted']);
  });

  it.each([
    '',
    '{"votes":[{"duty":"vip"}],"evictedEpoch":0}',
    '{"votes":[],"evictedEpoch":1e300}',
    '{"votes":[],"evictedEpoch":0,"checksum":"torn"}',
  ])('warns and abstains if its file is damaged: %j', async (content) => {
    const host = virtualHost();
    host.disk.replace(new Map([['votes.json', Buffer.from(content)]]));
    expect(await (await start(host, 0)).vote('a')).toBe('abstaining');
    expect(host.warnings).toEqual([expect.stringContaining('does not vote on leases')]);
  });

  it('does not vote and reports a problem if a newer release wrote its file', async () => {
    const host = virtualHost();
    host.disk.replace(new Map([['votes.json', Buffer.from('{"version":99}')]]));
    const { vote, stores } = await start(host, MAX_LEASE_MS);
    expect([await vote('a'), stores.problems().length]).toEqual(['unavailable', 1]);
    host.disk.replace(new Map());
    expect([await vote('a'), stores.problems()]).toEqual(['accepted', []]);
  });

  it.each([
    ['full', 'isFull', false, 'accepted'],
    ['read-only', 'isReadOnly', true, 'unavailable'],
  ])(
    'on a %s disk reports the disk, and whether it can save, before a write',
    async (word, fault, cannotSave, next) => {
      const host = virtualHost();
      const { vote, ask, stores } = await start(host, MAX_LEASE_MS);
      await vote('a');
      host.disk[fault] = true;
      await host.pass(1_000);
      expect(await ask('a')).toMatchObject({ vote: 'accepted', cannotSave });
      expect(stores.problems()).toMatchObject([{ text: expect.stringContaining(`is ${word}`) }]);
      await host.pass(3_000);
      expect(await vote('b', encodeLeaseRequest({ ...REQUEST, claim: 2, ballot: 2, epoch: 51 }))).toBe(next);
      host.disk[fault] = false;
      await host.pass(5_000);
      expect([(await ask('a'))?.cannotSave, stores.problems()]).toEqual([false, []]);
    },
  );

  it('counts and drops a malformed request', async () => {
    const { feature, vote } = await start(virtualHost(), 0);
    expect(await vote('a', Uint8Array.of(0xc1))).toBeUndefined();
    expect(feature.counters().get('lease.voter.malformed')).toBe(1);
  });
});
