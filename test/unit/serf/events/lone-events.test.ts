import { expect, it } from 'vitest';
import { SerfQueues } from '../../../../src/serf/events/queues.ts';
import { bench, userEventsOn } from '../../../support/machines/serf-parts.ts';

const MINUTE = 60_000;

/** A node without a live peer that knows `size` members. */
function node(size = 1) {
  const host = { uptime: 0 };
  const members = { size, liveCount: 1, pick: () => [] };
  const on = bench({ port: { members }, effects: { uptime: () => host.uptime } });
  const queues = new SerfQueues(on.context, members);
  const events = userEventsOn({ ...on, queues });
  const send = (now: number) => events.send(now, 'reboot', null, false);
  const ages = (now: number) => events.slots(now).map((slot) => slot.events[0]?.ageSeconds);
  return { on, host, members, queue: queues.events, lone: events.lone, send, ages };
}

it('gives each event its real age and withdraws its gossip after ten minutes', () => {
  const { on, queue, send, ages } = node();
  send(0);
  send(MINUTE);
  const queued = [10 * MINUTE - 1, 10 * MINUTE, 11 * MINUTE].map((now) => {
    on.wake(now);
    return queue.size;
  });
  expect([queued, ages(12 * MINUTE), on.deadlines.size]).toEqual([[2, 1, 0], [720, 660], 0]);
});

it('restarts the age of only the recent events at the first contact, and keeps their gossip', () => {
  const { on, queue, lone, send, ages } = node();
  send(0);
  send(5 * MINUTE);
  lone.metPeer(11 * MINUTE);
  on.wake(20 * MINUTE);
  expect([queue.size, ages(20 * MINUTE)]).toEqual([1, [1_200, 540]]);
});

it.each([1, 20])('counts a suspend that begins after %i minutes', (minutes) => {
  const { on, host, queue, send, ages } = node();
  send(0);
  on.wake(minutes * MINUTE);
  host.uptime = 60 * MINUTE;
  expect([ages(minutes * MINUTE), queue.size]).toEqual([[3_600], 0]);
});

it('withdraws the gossip of more events than the node remembers', () => {
  const { on, queue, send } = node();
  for (let i = 0; i < 2_100; i += 1) send(0);
  on.wake(10 * MINUTE);
  expect(queue.size).toBe(0);
});

it.each([
  ['withdraws the gossip of a node whose peers have all failed', 1, 0],
  ['leaves the gossip of a node with a live peer alone', 2, 1],
])('%s', (_title, liveCount, queued) => {
  const { on, members, queue, send, ages } = node(2);
  members.liveCount = liveCount;
  send(0);
  expect(ages(MINUTE)).toEqual([60]);
  on.wake(10 * MINUTE);
  expect(queue.size).toBe(queued);
});
