import { describe, expect, it } from 'vitest';
import type { LamportTime } from '../../../src/base/lamport-time.ts';
import { BufferedUserEvents } from '../../../src/events/coalesce-users.ts';
import { eventTime, exactTimeOf, type UserEvent } from '../../../src/events/event.ts';
import { encodeUserRecord } from '../../../src/servers/rpc/wire/codec.ts';
import { streamedEvent } from '../../../src/servers/rpc/wire/records.ts';

const HUGE = 2n ** 60n + 1n;

function deploy(time: LamportTime): UserEvent {
  return { type: 'user', name: 'deploy', payload: null, coalesce: true, ...eventTime(time) };
}

describe('the Lamport time of an event', () => {
  it('is always a number, with the exact value added only above 2^53 - 1', () => {
    expect(eventTime(7)).toStrictEqual({ ltime: 7 });
    expect(eventTime(HUGE)).toStrictEqual({ ltime: 2 ** 60, exactLtime: HUGE });
  });

  it('decides coalescing exactly when two times round to the same number', () => {
    const held = new BufferedUserEvents();
    for (const time of [HUGE, HUGE + 2n, HUGE + 1n]) held.add(deploy(time));
    expect(held.takeName('deploy').map(exactTimeOf)).toEqual([HUGE + 2n]);
  });

  it('stays exact in both directions of the RPC protocol', () => {
    expect(Buffer.from(encodeUserRecord(deploy(HUGE))).toString('hex')).toContain(HUGE.toString(16));
    const fields = new Map<string, unknown>([
      ['Event', 'user'],
      ['LTime', HUGE],
    ]);
    expect(streamedEvent(fields as Parameters<typeof streamedEvent>[0])).toMatchObject(eventTime(HUGE));
  });
});
