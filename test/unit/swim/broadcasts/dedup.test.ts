import { describe, expect, it } from 'vitest';
import { userEventCodec } from '../../../../src/serf/messages.ts';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import { frameUser } from '../../../../src/swim/broadcasts/packer.ts';
import { encodePing } from '../../../../src/swim/messages/messages.ts';
import { pingFor } from '../../../../src/swim/probe/pings.ts';
import { encodeCompound } from '../../../../src/wire/compound.ts';
import { THERE } from '../../../support/machines/lone-swim.ts';

const event = (name: string): Uint8Array =>
  frameUser(userEventCodec.encode({ ltime: 1, name, payload: null, coalesce: false }));

function lone() {
  const cluster = new SimCluster({ seed: 1 });
  const node = cluster.add('a');
  const hear = (...messages: Uint8Array[]): void =>
    cluster.world.command(node.address, (now) => node.serf.datagram(now, THERE, encodeCompound(messages)));
  return { node, hear, count: (name: string) => node.serf.counters.get(name) ?? 0 };
}

describe('a duplicate datagram', () => {
  it('is skipped if it holds only user events, but a different datagram of the same length is read', () => {
    const { hear, count } = lone();
    for (const last of ['y', 'y', 'z', 'y']) hear(event('x'), event(last));
    expect([count('serf.events'), count('datagrams-repeated')]).toEqual([3, 2]);
    expect(count('drop:event-duplicate')).toBe(5);
  });

  it('is read each time if it holds anything else', () => {
    const { node, hear, count } = lone();
    const ping = encodePing({ ...pingFor(node.config.swim, 'a', 1), sourceNode: 'b', sourcePort: 1 });
    for (let i = 0; i < 3; i += 1) hear(ping, event('x'), event('y'));
    expect([count('datagrams-sent'), count('datagrams-repeated')]).toEqual([3, 0]);
  });
});
