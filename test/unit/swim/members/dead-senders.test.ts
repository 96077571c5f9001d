import { expect, it } from 'vitest';
import { DeadSenders } from '../../../../src/swim/members/dead-senders.ts';
import { THERE } from '../../../support/machines/lone-swim.ts';
import { swimBench } from '../context.ts';

function setup() {
  const { context, findings, set } = swimBench();
  const senders = new DeadSenders(context);
  const { address } = set('b', 'dead', 2).facts;
  senders.died('b', address);
  /** Receives a datagram at each of these seconds, and returns the seconds at which a report followed. */
  const reportedAt = (seconds: number[], from = address) =>
    seconds.filter((second) => {
      const before = findings.length;
      senders.received(second * 1_000, from);
      return findings.length > before;
    });
  return { set, findings, reportedAt };
}

it('reports a dead member that keeps sending, at most once a minute', () => {
  const { findings, reportedAt } = setup();
  expect(reportedAt([100, 101, 110, 120, 170])).toEqual([110, 170]);
  expect(findings[0]).toEqual({ type: 'speaks', node: 'b' });
});

it('ignores datagrams from other addresses', () => {
  expect(setup().reportedAt([0, 10], THERE)).toEqual([]);
});

it.each([
  ['b', 'alive'],
  ['b', 'left'],
  ['renamed', 'alive'],
] as const)('reports nothing if the member "%s" is %s at the address', (name, status) => {
  const { set, reportedAt } = setup();
  set(name, status, 2);
  expect(reportedAt([0, 10])).toEqual([]);
});
