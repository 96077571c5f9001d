import { expect, it } from 'vitest';
import { userEventCodec } from '../../../../src/serf/messages.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { MessageType } from '../../../../src/wire/message-type.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

function rig() {
  const world = new World(1);
  const { serf, run } = addSerf(world, 'n', 1, {
    userCoalescePeriodMs: 3_000,
    userQuiescentPeriodMs: 1_000,
    eventMinTime: 5,
  });
  const receive = (name: string, ltime: number, coalesce = false): void => {
    const message = userEventCodec.encode({ ltime, name, payload: null, coalesce });
    run((now) =>
      serf.datagram(now, { ip: '127.0.0.9', port: 7946 }, Uint8Array.of(MessageType.user, ...message)),
    );
  };
  const receipts = (...times: number[]) => times.map((time) => serf.userEventLog.receiptOf(time, 'deploy'));
  return { world, serf, receive, receipts };
}

it('distinguishes an event from before the start, one that may still arrive, and one that is too old to know', () => {
  const { serf, receive, receipts } = rig();
  receive('other', 6);
  receive('deploy', 7);
  expect(receipts(4, 5, 6, 7, 8)).toEqual(['ignored', 'missing', 'missing', 'received', 'missing']);
  expect(serf.userEventLog.nextTime).toBe(8);
  for (let time = 8; time < 5_000; time += 1) receive('other', time);
  expect(receipts(6, 4_999)).toEqual(['expired', 'missing']);
});

it('counts an event as coalesced only if it allows that, and a newer event has replaced it', () => {
  const { world, serf, receive, receipts } = rig();
  receive('deploy', 5);
  receive('deploy', 6, true);
  receive('other', 6, true);
  receive('deploy', 7, true);
  for (const held of [2, 0]) {
    expect(serf.userEventLog.held()).toHaveLength(held);
    expect(receipts(5, 6, 7)).toEqual(['received', 'coalesced', 'received']);
    world.run(5_000);
  }
});

it('does not count a late event as coalesced while it is held', () => {
  const { receive, receipts } = rig();
  receive('deploy', 7);
  receive('deploy', 6, true);
  expect(receipts(6)).toEqual(['received']);
});
