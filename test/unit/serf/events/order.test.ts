import { describe, expect, it } from 'vitest';
import { MAX_RELEASED_EVENTS } from '../../../../src/events/waiting-events.ts';
import { EventOrder, MAX_WAITING_EVENTS } from '../../../../src/serf/events/order.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

/** The order of a node that expects the Lamport time 1. */
function setup() {
  const delivered: number[] = [];
  const missed: number[] = [];
  const { context } = bench({ effects: { userEventsMissed: (count) => void missed.push(count) } });
  const order = new EventOrder(context, (_now, event) => void delivered.push(event.ltime));
  const arrive = (now: number, ...times: number[]): void => {
    for (const ltime of times)
      order.accept(now, { type: 'user', ltime, name: 'e', payload: null, coalesce: false });
  };
  return { order, delivered, missed, arrive };
}

describe('the order of user events', () => {
  it('does not delay events without a gap, also if they share a time', () => {
    const { order, delivered, arrive } = setup();
    arrive(0, 1, 2, 2, 3);
    expect(delivered).toEqual([1, 2, 2, 3]);
    expect(order.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  });

  it('holds events until the missing one arrives', () => {
    const { order, delivered, arrive } = setup();
    arrive(0, 1, 4, 3);
    expect(delivered).toEqual([1]);
    arrive(4_999, 2);
    expect(delivered).toEqual([1, 2, 3, 4]);
    expect(order.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  });

  it('waits 5 s for each gap, and still delivers an event that arrives later', () => {
    const { order, delivered, arrive } = setup();
    arrive(0, 2);
    arrive(3_000, 3, 5);
    expect(order.nextDeadline()).toBe(5_000);
    order.tick(5_000);
    expect(delivered).toEqual([2, 3]);
    expect(order.nextDeadline()).toBe(8_000);
    arrive(6_000, 1);
    order.tick(8_000);
    expect(delivered).toEqual([2, 3, 1, 5]);
  });

  it("does not delay an event for a gap that a peer's clock revealed long before", () => {
    const { order, delivered, arrive } = setup();
    order.expectBefore(0, 9);
    arrive(5_000, 9);
    expect(delivered).toEqual([9]);
  });

  it('reports each time that it gives up once, but not a late event or the times before the start', () => {
    const { order, missed, arrive } = setup();
    order.reportMissedFrom(3);
    order.giveUpBefore(0, 3);
    arrive(0, 4, 3, 7, 9);
    expect(missed).toEqual([]);
    order.giveUpBefore(1, 12);
    expect(missed).toEqual([2, 1, 2]);
    arrive(2, 5, 12, 14);
    order.tick(5_002);
    expect(missed).toEqual([2, 1, 2, 1]);
  });

  it('stops waiting for events that the node would ignore', () => {
    const { order, delivered, arrive } = setup();
    arrive(0, 7, 9);
    order.giveUpBefore(1, 7);
    expect(delivered).toEqual([7]);
  });

  it('gives up the oldest gap when too many events wait, and releases them in batches', () => {
    const { order, delivered, arrive } = setup();
    const times = Array.from({ length: MAX_WAITING_EVENTS - 1 }, (_, i) => i + 2);
    arrive(0, ...times);
    expect(delivered).toEqual([]);
    arrive(0, MAX_WAITING_EVENTS + 5);
    expect(delivered).toHaveLength(MAX_RELEASED_EVENTS);
    while (order.nextDeadline() < 5_000) order.tick(order.nextDeadline());
    expect(delivered).toEqual(times);
  });

  it('delivers the waiting events in order when the node stops', () => {
    const { order, delivered, arrive } = setup();
    arrive(0, 6, 3);
    order.flush(1);
    expect(delivered).toEqual([3, 6]);
  });
});
