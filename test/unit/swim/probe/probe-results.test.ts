import { describe, expect, it, vi } from 'vitest';
import type { SwimDelegate } from '../../../../src/swim/delegate.ts';
import { FEATURE } from '../../../../src/swim/members/versions.ts';
import { Prober, type ProberParts } from '../../../../src/swim/probe/prober.ts';
import { recordingBench } from '../recording.ts';

const B = { ip: '10.0.0.2', port: 7946 };

/** A prober that has pinged `b` at the time `start`, with the sequence number 1. The member `c` is the only relay. */
function setup({ config = {}, delegate = {} as Partial<SwimDelegate>, score = 0, isStarved = false } = {}) {
  const bench = recordingBench(config, delegate);
  const { deadlines, awareness, members } = bench.context;
  vi.spyOn(members, 'nextProbe').mockReturnValue(bench.set('b', 'alive'));
  bench.set('c', 'alive');
  bench.add(1, 'suspect');
  const suspect = vi.fn();
  const prober = new Prober(bench.context, {
    ...bench,
    membership: { suspect },
    openPingStream: () => 1,
    abandonStream() {},
    onInterval() {},
    failed() {},
  } as unknown as ProberParts);
  prober.start(0);
  const start = deadlines.next();
  awareness.apply(score);
  if (isStarved) awareness.late(start, 5_000);
  /** Runs until just over `ms` after the first ping. */
  const runTo = (ms: number): void => bench.runUntil(start + ms + 1);
  runTo(0);
  return { ...bench, prober, suspect, start, runTo };
}

it('sends the first ping within one probe interval of the start', () => {
  const { start, context } = setup();
  expect(start).toBeLessThanOrEqual(context.config.probeIntervalMs);
});

it('sends no suspicion with the ping to an alive member', () => {
  const { take } = setup();
  expect([take('ping').length, take('suspect')]).toEqual([1, []]);
});

describe('a failed probe', () => {
  const SILENCE = { sent: true, asked: 1, unreached: 0, tcp: 'silent' };

  it.each<[string, (prober: Prober) => void, object]>([
    ['a nack', (prober) => prober.nack(1), { unreached: 1 }],
    ['a refused connection', (prober) => prober.streamFailed(1, true), { tcp: 'refused' }],
    ['a send error', (prober) => prober.undeliverable(B), { sent: false }],
    ['no nack of another probe', (prober) => prober.nack(9), {}],
    ['no refusal of another probe', (prober) => prober.streamFailed(9, true), {}],
    ['no TCP ack of another probe', (prober) => prober.streamContact(9), {}],
    ['no send error for another host', (prober) => prober.undeliverable({ ...B, ip: '10.0.0.3' }), {}],
  ])('reports %s as evidence', (_, event, evidence) => {
    const { prober, runTo, suspect } = setup();
    event(prober);
    runTo(1_000);
    expect(suspect.mock.lastCall?.[1].unanswered).toEqual({ ...SILENCE, ...evidence });
  });

  it('reports no TCP result if TCP pings are off, and no send error from after the timeout', () => {
    const { prober, runTo, suspect } = setup({ config: { disableTcpPings: true } });
    runTo(500);
    prober.undeliverable(B);
    runTo(1_000);
    expect(suspect.mock.lastCall?.[1].unanswered).toEqual({ ...SILENCE, tcp: undefined });
  });

  it('requests and expects a nack only from relays whose protocol supports nacks', () => {
    const { prober, set, runTo, take, context } = setup();
    for (const [name, max] of Object.entries({ c: FEATURE.nack, old: FEATURE.nack - 1 })) {
      const relay = set(name, 'alive');
      relay.facts = { ...relay.facts, vsn: Uint8Array.of(1, max, 2, 2, 5, 5) };
    }
    runTo(500);
    expect(
      take('indirectPing')
        .map(({ nack }) => nack)
        .sort(),
    ).toEqual([false, true]);
    prober.nack(1);
    runTo(1_000);
    expect(context.awareness.score).toBe(0);
  });

  it("is logged with the member's name and address", () => {
    const { runTo, logs } = setup();
    runTo(1_000);
    expect(logs.map(({ fields }) => fields)).toEqual([
      { node: 'b' },
      { node: 'b', address: '10.0.0.2:7946' },
    ]);
  });
});

describe('a successful probe', () => {
  it('improves the health score, and measures the round trip', () => {
    const { prober, start, context, metrics } = setup({ score: 2 });
    prober.ack(start + 30, 1, null);
    expect(context.awareness.score).toBe(1);
    const rtt = [expect.closeTo(30)];
    expect(metrics).toMatchObject({ 'reeve.rtt': rtt, 'memberlist.probeNode': rtt });
  });

  it('passes on the digest of an ack that has a digest', () => {
    const [compareDigest, digest] = [vi.fn(), Uint8Array.of(1)];
    for (const each of [undefined, digest])
      setup({ delegate: { compareDigest } }).prober.ack(1_000, 1, null, each);
    expect(compareDigest.mock.calls).toEqual([[1_000, 'b', digest]]);
  });

  it('ignores results that arrive after the ack', () => {
    const { prober, start, runTo, take, suspect } = setup();
    prober.ack(start, 1, null);
    prober.nack(1);
    prober.streamContact(1);
    prober.streamFailed(1, true);
    prober.undeliverable(B);
    runTo(1_000);
    expect([take('indirectPing'), suspect.mock.calls]).toEqual([[], []]);
  });

  it('over TCP logs a warning, and is listed as a detour until a direct ping succeeds', () => {
    const { prober, start, runTo, logs } = setup();
    runTo(500);
    prober.streamContact(1);
    runTo(1_000);
    expect(logs.at(-1)).toMatchObject({ level: 'WARN', fields: { node: 'b', address: '10.0.0.2:7946' } });
    expect([...prober.detours]).toEqual([['b', 'tcp']]);
    prober.ack(start + 1_010, 2, null);
    expect([...prober.detours]).toEqual([]);
  });
});

describe('a slow node', () => {
  it('counts its probes as degraded', () => {
    const counts = [0, 1].map((score) => setup({ score }).metrics['memberlist.degraded.probe']);
    expect(counts).toEqual([undefined, [1]]);
  });

  it('runs one missed probe after a long probe, and then returns to its schedule', () => {
    const { prober, start, runTo, take } = setup({ score: 3 });
    const pingsBy = (ms: number): number => {
      runTo(ms);
      return take('ping').length;
    };
    expect(pingsBy(2_500)).toBe(1);
    prober.ack(start + 2_500, 1, null);
    expect(pingsBy(2_500)).toBe(1);
    prober.ack(start + 2_510, 2, null);
    expect([pingsBy(2_990), pingsBy(3_000)]).toEqual([0, 1]);
  });

  it('keeps its schedule after a slightly late timer', () => {
    const { prober, start, context } = setup();
    prober.ack(start, 1, null);
    context.deadlines.take(start + 1_020)?.(start + 1_020);
    prober.ack(start + 1_020, 2, null);
    expect(context.deadlines.next()).toBeCloseTo(start + 2_000);
  });

  it('does not catch up on the probes that a stall has skipped', () => {
    const { prober, start, context } = setup();
    prober.ack(start, 1, null);
    context.deadlines.take(60_000)?.(60_000);
    prober.ack(60_000, 2, null);
    expect(context.deadlines.next()).toBe(61_000);
  });

  it('scales both timeouts by the maximum multiplier while it is fully starved', () => {
    const { runTo, take, suspect } = setup({ isStarved: true, config: { awarenessMaxMultiplier: 4 } });
    const requests = [1_990, 2_000].map((ms) => {
      runTo(ms);
      return take('indirectPing').length;
    });
    runTo(4_000);
    expect(requests).toEqual([0, 1]);
    expect(suspect).toHaveBeenCalledOnce();
  });

  it('loses health and reports a stall only if a timer is more than one probe interval late', () => {
    const { prober, context, findings, logs } = setup();
    for (const lateMs of [1_000, 5_000]) prober.lagged(10_000, lateMs);
    expect([context.awareness.score, findings]).toEqual([1, [{ type: 'stalled', lateMs: 5_000 }]]);
    expect(logs).toMatchObject([{ text: expect.stringContaining(' 5.0s'), fields: { stalled_ms: 5_000 } }]);
  });
});

it.each([
  ['suspect', true],
  ['left', false],
  ['dead', false],
  ['purged', false],
] as const)('keeps the detour of a member that is now %s: %s', (status, isKept) => {
  const { prober, start, runTo, set, context } = setup();
  runTo(500);
  prober.ack(start + 600, 1, null);
  vi.mocked(context.members.nextProbe).mockRestore();
  set('b', status === 'purged' ? 'dead' : status);
  if (status === 'purged') for (let i = 0; i < 4; i += 1) context.members.nextProbe('a', 1, 0);
  runTo(1_000);
  expect(prober.detours.has('b')).toBe(isKept);
});

it('records no further detour while too many members have a detour', () => {
  const { prober, start, runTo } = setup();
  runTo(500);
  for (let i = 0; i < 5_000; i += 1) prober.detours.set(`n${i}`, 'others');
  expect([prober.ack(start + 600, 1, null), prober.detours.has('b')]).toEqual([true, false]);
});
