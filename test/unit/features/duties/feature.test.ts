import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { AgentTags } from '../../../../src/feature-api/agent-tags.ts';
import type { FeatureHost } from '../../../../src/feature-api/feature-host.ts';
import { DutyManager } from '../../../../src/features/duties/feature.ts';
import type { DutyRunner } from '../../../../src/features/duties/programs.ts';
import { sleep } from '../../../../src/system/platform/clock.ts';
import { Topics } from '../../../../src/system/platform/topics.ts';
import { reachabilitySweep } from '../../../support/member.ts';
import { FAKE_CLOCK, host, rule } from './samples.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** An agent that offers `vip`, which another member owns; `given` are the tags that people have set. */
function rig(given: Record<string, string>, duties = [{ rule: rule(), program: undefined }]) {
  const log: string[] = [];
  const disk = { write: () => Promise.resolve() };
  const values = { state_dir: '', start_join: [], retry_join: [], anchors: [], discover: '' };
  const config = {
    values,
    profile: 'lan',
    duties,
  } as unknown as AgentConfig;
  const tags = new AgentTags({
    clock: FAKE_CLOCK,
    tags: new Map(Object.entries(given)),
    protocolVersion: 5,
    warn: (text) => void log.push(text),
  });
  const self = () => host('me', Object.fromEntries(tags.current));
  const context = {
    nodeName: 'me',
    clock: FAKE_CLOCK,
    stores: { open: () => ({ save: () => disk.write() }) },
    tags,
    log: { write: (level: string, _source: string, text: string) => log.push(`${level} ${text}`) },
    history: { duty: () => undefined },
    config: () => config,
    cluster: {
      localMember: self,
      members: () => [self(), host('a', { 'duty.vip': '500' })],
      roster: { isSynced: true },
      peerHealth: () => ({ heardAt: performance.now(), suspects: new Set() }),
      exchanges: 0,
      remembered: () => [],
      departureOf: () => undefined,
    },
    topics: new Topics({ onRequest: () => undefined, onMessage: () => undefined } as never),
    reachability: reachabilitySweep(),
  } as unknown as FeatureHost<AgentConfig>;
  const evaluator = new DutyManager(context);
  evaluator.start({
    host: context,
    handlers: {} as DutyRunner,
    checks: () => [],
    probePort: async () => 'silent',
  });
  return { evaluator, tags, log, config, disk };
}

describe('a duty that is taken manually', () => {
  it.each([
    { writeMs: 300, announcedMs: 300 },
    { writeMs: 60_000, announcedMs: 1_000 },
  ])(
    'is announced after $announcedMs ms if saving the claim takes $writeMs ms',
    async ({ writeMs, announcedMs }) => {
      const { evaluator, tags, disk } = rig({ role: 'web' });
      await vi.advanceTimersByTimeAsync(40_000);
      disk.write = () => sleep(FAKE_CLOCK, writeMs);
      evaluator.take('vip');
      await vi.advanceTimersByTimeAsync(announcedMs - 1);
      expect([evaluator.list().duties[0]?.here?.phase, tags.current.has('duty.vip')]).toEqual([
        'claiming',
        false,
      ]);
      await vi.advanceTimersByTimeAsync(1);
      expect(tags.current.get('duty.vip')).toMatch(/^\d{13}$/);
      evaluator.stop();
    },
  );

  it('is refused and not claimed when the claim does not fit into the tags', async () => {
    const { evaluator, tags, log } = rig({ note: 'x'.repeat(490) });
    await vi.advanceTimersByTimeAsync(40_000);
    const next = /^cannot announce the claim to other members: Cannot set .*'reeve tags -delete'$/;
    expect(() => evaluator.take('vip')).toThrow(next);
    expect(evaluator.list().duties[0]?.here).toMatchObject({ phase: 'free', epoch: 0 });
    await tags.replace(new Map());
    await vi.advanceTimersByTimeAsync(10_000);
    expect(evaluator.list().duties[0]?.here?.phase).toBe('free');
    expect(log).toEqual([expect.stringMatching('^ERR Cannot announce the duties')]);
    evaluator.stop();
  });
});

it('an agent wakes for duties only while it has some', async () => {
  const { evaluator, config } = rig({}, []);
  expect(vi.getTimerCount()).toBe(0);
  evaluator.reload({ ...config, duties: rig({}).config.duties });
  await vi.advanceTimersByTimeAsync(40_000);
  expect(evaluator.list().duties[0]?.here?.phase).toBe('free');
  evaluator.stop();
});
