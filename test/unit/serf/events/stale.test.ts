import { describe, expect, it } from 'vitest';
import { MAX_LAMPORT_TIME } from '../../../../src/base/lamport-time.ts';
import { MAX_EVENT_NAME_CHARS, MAX_EVENT_NAMES, StaleEvents } from '../../../../src/serf/events/stale.ts';
import { userEventCodec } from '../../../../src/serf/messages.ts';
import { resumedConfig } from '../../../../src/serf/snapshot/resume.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { MessageType } from '../../../../src/wire/message-type.ts';
import { addSerf, type SerfNode, serfConfig } from '../../../support/machines/serf-node.ts';

function receive(node: SerfNode, name: string, ltime: number, coalesce = false, payload = ''): void {
  const message = userEventCodec.encode({ ltime, name, payload: Buffer.from(payload), coalesce });
  const datagram = Uint8Array.of(MessageType.user, ...message);
  node.run((now) => node.serf.datagram(now, { ip: '127.0.0.9', port: 7946 }, datagram));
}

function delivered({ events }: SerfNode): string[] {
  return events.flatMap((event) =>
    event.type === 'user' ? [`${event.name} ${event.ltime}${event.stale ? ' stale' : ''}`] : [],
  );
}

describe('a node', () => {
  it.each([false, true])(
    'marks only an event with an older time of the same name (coalesce: %s)',
    (coalesce) => {
      const world = new World(1);
      const node = addSerf(world, 'n', 1, {
        userCoalescePeriodMs: 3000,
        userQuiescentPeriodMs: 1000,
        userEventHoldMs: 100,
      });
      const arrivals = [
        ['a', 5],
        ['a', 3],
        ['a', 4],
        ['b', 2],
        ['a', 5],
        ['a', 6],
      ] as const;
      for (const [i, [name, ltime]] of arrivals.entries()) {
        receive(node, name, ltime, coalesce, String(i));
        // The first event waits for the earlier ones in vain.
        world.run(i === 0 ? 5_200 : 200);
        expect(delivered(node)).toHaveLength(i + 1);
        world.run(1000);
      }
      expect(delivered(node)).toEqual(['a 5', 'a 3 stale', 'a 4 stale', 'b 2', 'a 5', 'a 6']);
    },
  );

  it.each([
    ['v1', 'v2'],
    ['v9', 'v10'],
    ['', 'a'],
  ])("marks '%s' as stale if '%s' has arrived first with the same name and time", (lesser, greater) => {
    const deliveredAfter = (...arrivals: [name: string, payload: string][]): string[] => {
      const node = addSerf(new World(1), 'n', 1);
      for (const [name, payload] of arrivals) receive(node, name, 1, false, payload);
      return delivered(node);
    };
    expect(deliveredAfter(['a', greater], ['a', lesser])).toEqual(['a 1', 'a 1 stale']);
    expect(deliveredAfter(['a', lesser], ['a', greater])).toEqual(['a 1', 'a 1']);
    expect(deliveredAfter(['b', greater], ['a', lesser])).toEqual(['b 1', 'a 1']);
  });

  it('recognizes a stale event after a planned restart', () => {
    const before = addSerf(new World(1), 'n', 1);
    receive(before, 'a', 5);
    before.run((now) => before.serf.shutdown(now));
    const { tags: _, ...config } = resumedConfig(
      serfConfig('n', before.address),
      before.serf.resumeState(0).node,
    );
    const after = addSerf(new World(2), 'n', 1, config);
    receive(after, 'a', 4);
    receive(after, 'b', 4);
    expect(delivered(after)).toEqual(['a 4 stale', 'b 4']);
  });
});

describe('the table of newest times', () => {
  it('forgets the name that has gone longest without a new event', () => {
    const table = new StaleEvents();
    for (let i = 0; i < MAX_EVENT_NAMES; i += 1) table.record(`n${i}`, 5);
    table.record('n0', 6);
    table.record('one more', 7);
    expect([table.record('n0', 1), table.record('n1', 1)]).toEqual([false, true]);
  });

  it('limits the total length of the names', () => {
    const table = new StaleEvents();
    const [a = '', b = '', c = ''] = [...'abc'].map((letter) => letter.repeat(MAX_EVENT_NAME_CHARS / 2));
    for (const name of [a, b, b, c]) table.record(name, 5);
    expect([table.record(b, 1), table.record(a, 1)]).toEqual([false, true]);
  });

  it('recovers from an out-of-range time', () => {
    const table = new StaleEvents();
    table.record('a', MAX_LAMPORT_TIME);
    expect([table.record('a', 8), table.record('a', 7)]).toEqual([true, false]);
  });
});
