import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  decodeLeaseReply,
  encodeLeaseRequest,
  type LeaseRequest,
  MAX_LEASE_MS,
} from '../../../../src/duties/core/lease/messages.ts';
import { voterFeature } from '../../../../src/duties/voter/feature.ts';
import type { FeatureHost, RestartState } from '../../../../src/feature/host.ts';
import { folderOfTest } from '../../../support/folder.ts';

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

/** Starts a voter, and then moves its clock forward by `uptimeMs`. */
function start(directory: string, uptimeMs: number, restartState?: RestartState) {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const warnings: string[] = [];
  const replies: Uint8Array[] = [];
  let receive = (_from: string, _payload: Uint8Array): void => undefined;
  const feature = voterFeature({
    direct: {
      send: (_to: string, _topic: string, payload: Uint8Array) => replies.push(payload),
      onMessage: (_topic: string, listener: typeof receive) => {
        receive = listener;
      },
    },
    log: { write: (_level: string, _source: string, text: string) => warnings.push(text) },
    config: () => ({ values: { state_dir: directory } }),
    restartState,
  } as unknown as FeatureHost);
  clock.mockReturnValue(uptimeMs);
  const vote = (from: string, payload = encodeLeaseRequest(REQUEST)) => {
    receive(from, payload);
    const reply = replies.pop();
    return reply && decodeLeaseReply(reply)?.vote;
  };
  return { feature, warnings, vote };
}

describe('the voter of an agent', () => {
  it('writes nothing until it votes, and remembers its vote after a crash', () => {
    const directory = folderOfTest();
    const first = start(directory, MAX_LEASE_MS);
    expect(readdirSync(directory)).toEqual([]);
    expect(first.vote('a')).toBe('accepted');
    const second = start(directory, 0);
    expect([second.vote('b'), second.vote('a')]).toEqual(['held', 'accepted']);
  });

  it('passes its votes to the next process without a state directory, and stops voting', () => {
    const first = start('', MAX_LEASE_MS);
    first.vote('a');
    const state = JSON.parse(JSON.stringify(first.feature.finalRestartState()));
    expect(first.vote('a')).toBeUndefined();
    const second = start('', 0, state);
    expect([second.vote('b'), second.vote('a')]).toEqual(['held', 'accepted']);
    expect(start('', 0).vote('a')).toBe('abstaining');
  });

  it.each(['', '{"votes":[{"duty":"vip"}],"evictedEpoch":0}', '{"votes":[],"evictedEpoch":1e300}'])(
    'warns and abstains if its file is damaged: %j',
    (content) => {
      const directory = folderOfTest();
      writeFileSync(join(directory, 'votes.json'), content);
      const { vote, warnings } = start(directory, 0);
      expect(vote('a')).toBe('abstaining');
      expect(warnings).toEqual([expect.stringContaining('its content is invalid')]);
    },
  );

  it('refuses to vote and reports a problem while its file cannot be written', () => {
    const directory = folderOfTest();
    const { feature, vote, warnings } = start(directory, MAX_LEASE_MS);
    mkdirSync(join(directory, 'votes.json'));
    expect([vote('a'), vote('a'), warnings.length]).toEqual(['unavailable', 'unavailable', 1]);
    expect(feature.problems()).toMatchObject([{ what: 'voter' }]);
    rmdirSync(join(directory, 'votes.json'));
    expect([vote('a'), feature.problems()]).toEqual(['accepted', []]);
  });

  it('does not vote if a newer release wrote its file', () => {
    const directory = folderOfTest();
    writeFileSync(join(directory, 'votes.json'), '{"version":99}');
    expect(start(directory, MAX_LEASE_MS).vote('a')).toBe('unavailable');
  });

  it('counts and drops a malformed request', () => {
    const { feature, vote } = start('', 0);
    expect(vote('a', Uint8Array.of(0xc1))).toBeUndefined();
    expect(feature.counters().get('lease.voter.malformed')).toBe(1);
  });
});
