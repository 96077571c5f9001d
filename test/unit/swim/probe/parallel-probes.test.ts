import { expect, it } from 'vitest';
import type { Address, Millis } from '../../../../src/base/machine.ts';
import type { SwimConfig } from '../../../../src/swim/config.ts';
import type { StreamRole } from '../../../../src/swim/exchange/streams.ts';
import type { FailureClaim } from '../../../../src/swim/members/claims.ts';
import type { FastFailureParts } from '../../../../src/swim/probe/fast-failure.ts';
import { ParallelProbes } from '../../../../src/swim/probe/parallel-probes.ts';
import { NO_FAST_FAILURE } from '../../../support/machines/lone-swim.ts';
import { recordingBench } from '../recording.ts';

const SUSPECTS = ['suspect0', 'suspect1', 'suspect2'];

/** By default, only the alive members answer pings, the relays send nacks, and connections time out. */
function setup({
  alive = 4,
  suspects = 3,
  config = {} as Partial<SwimConfig>,
  answers = (name: string): boolean => name.startsWith('alive'),
  relay = (_name: string): 'ack' | 'nack' | undefined => 'nack',
  tcp = 'timeout',
} = {}) {
  const bench = recordingBench(config);
  bench.add(alive, 'alive');
  bench.add(suspects, 'suspect');
  const claims: (FailureClaim & { at: Millis })[] = [];
  const pinged: string[] = [];
  const relays: string[] = [];
  const tcpDeadlines: Millis[] = [];
  let now = 0;
  const open = (_to: Address, role: StreamRole, until: Millis): void => {
    tcpDeadlines.push(until);
    role.broken(now, {} as never, { type: tcp } as never);
  };
  const probes = new ParallelProbes(bench.context, {
    ...bench,
    membership: { suspect: (at: Millis, claim: FailureClaim) => claims.push({ at, ...claim }) },
    streams: { open },
  } as unknown as FastFailureParts);
  const run = (end: Millis): void => {
    for (; now <= end; now += 250) {
      bench.runUntil(now);
      probes.onInterval(now);
      for (const { node, seqNo } of bench.take('ping')) {
        pinged.push(node);
        if (answers(node)) expect(probes.ack(seqNo)).toBe(true);
      }
      for (const { to, node, seqNo, nack } of bench.take('indirectPing')) {
        relays.push(to.ip);
        const reply = relay(node);
        if (reply !== undefined && nack) probes[reply](seqNo);
      }
    }
  };
  const suspectedBy = (end: Millis): string[] => {
    run(end);
    return claims.map(({ name }) => name).sort();
  };
  const rounds = () => bench.context.counters.get('parallel-probes');
  return { ...bench, probes, claims, pinged, relays, tcpDeadlines, run, suspectedBy, rounds };
}

it('suspects and logs every silent member after one probe interval, with the evidence', () => {
  const node = setup();
  expect(node.suspectedBy(1_000)).toEqual(SUSPECTS);
  const unanswered = { sent: true, asked: 3, unreached: 3, tcp: 'silent' };
  for (const claim of node.claims) expect(claim).toMatchObject({ at: 1_000, from: 'a', unanswered });
  expect(node.logs.map(({ fields }) => fields?.node).sort()).toEqual(SUSPECTS);
  expect(node.tcpDeadlines).toEqual([1_000, 1_000, 1_000]);
});

it('pings the live peers, and retries only the silent peers', () => {
  const node = setup({ alive: 1 });
  node.add(1, 'dead');
  node.run(0);
  expect(node.pinged.splice(0).sort()).toEqual(['alive0', ...SUSPECTS]);
  node.run(250);
  expect(node.pinged.sort()).toEqual(SUSPECTS);
});

it('spreads the indirect pings over the members that have answered', () => {
  const node = setup();
  node.run(750);
  expect(new Set(node.relays)).toEqual(new Set(['10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.5']));
});

it('leaves time for nacks if the probe timeout is long, and never overlaps rounds', () => {
  const node = setup({ config: { probeIntervalMs: 10, probeTimeoutMs: 1_000 } });
  expect([node.suspectedBy(1_750), node.suspectedBy(2_000)]).toEqual([[], SUSPECTS]);
});

it('pauses after two rounds, and resumes later', () => {
  const node = setup();
  node.run(20_000);
  expect(node.rounds()).toBe(2);
  node.run(40_000);
  expect(node.rounds()).toBe(4);
});

it('runs no second round if every member answers, but resumes later', () => {
  const node = setup({ answers: () => true });
  expect([node.suspectedBy(20_000), node.rounds()]).toEqual([[], 1]);
  expect([node.suspectedBy(40_000), node.rounds()]).toEqual([[], 2]);
});

type Case = [string, Parameters<typeof setup>[0]];

it.each<Case>([
  ['only two members are suspect', { suspects: 2 }],
  ['parallel probes are off', { config: NO_FAST_FAILURE }],
  ['TCP pings are off', { config: { disableTcpPings: true } }],
])('sends no pings if %s', (_, options) => {
  const node = setup(options);
  node.run(1_000);
  expect(node.pinged).toEqual([]);
});

it.each<Case>([
  ['the hosts refuse connections', { tcp: 'refused' }],
  ['no relay responds', { relay: () => undefined }],
  ['a relay reaches one of the silent members', { relay: (name) => (name === 'suspect0' ? 'ack' : 'nack') }],
  ['nearly all members are silent', { alive: 1, suspects: 9 }],
])('suspects no member if %s', (_, options) => {
  expect(setup(options).suspectedBy(3_000)).toEqual([]);
});

it('postpones a round until an overload has ended', () => {
  const node = setup();
  node.context.awareness.late(0, 5_000);
  node.run(3_000);
  expect(node.pinged).toEqual([]);
  expect(node.suspectedBy(15_000)).toContain('suspect0');
});

it('abandons a round if this node becomes overloaded', () => {
  const node = setup();
  node.run(500);
  node.context.awareness.late(500, 5_000);
  expect(node.suspectedBy(3_000)).toEqual([]);
});

it('ignores acks and nacks of other pings', () => {
  const node = setup({ relay: () => undefined });
  node.run(500);
  node.probes.nack(999);
  expect([node.probes.ack(999), node.suspectedBy(1_000)]).toEqual([false, []]);
});

it.each([16, 17])('pings 16 of %i peers in one round', (peers) => {
  const node = setup({ alive: peers - 3 });
  node.run(0);
  expect(node.pinged).toHaveLength(16);
});
