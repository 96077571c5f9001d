import { describe, expect, it } from 'vitest';
import type { Address, StreamId, StreamInput } from '../../../../src/base/machine.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { encodePing } from '../../../../src/swim/messages/messages.ts';
import { addSwim } from '../../../support/machines/swim-node.ts';

const RAW: Address = { ip: '127.0.0.9', port: 7946 };
const OURS = { release: [0, 2, 0], enableCompression: false } as const;

/** A host that is no node: opens one connection, says what it is told, and keeps what it hears. */
function addCaller(world: World, to: Address): { heard: string[]; say(bytes: Uint8Array): void } {
  const heard: string[] = [];
  let write: (bytes: Uint8Array) => void = () => {};
  world.add(RAW, (effects) => {
    return {
      start() {
        const id: StreamId = effects.openStream(to);
        write = (bytes) => effects.writeStream(id, bytes);
      },
      datagram() {},
      stream: (_now: number, _id: StreamId, input: StreamInput) => void heard.push(input.type),
      undeliverable() {},
      tick() {},
      nextDeadline: () => Number.POSITIVE_INFINITY,
    };
  });
  return { heard, say: (bytes) => world.command(RAW, () => write(bytes)) };
}

/** A ping over a stream to member a, said to be from `sourceNode`. */
function pingFrom(sourceNode: string): Uint8Array {
  const sourceAddr = Uint8Array.of(127, 0, 0, 9);
  return encodePing({ seqNo: 1, node: 'a', sourceAddr, sourcePort: 7946, sourceNode });
}

describe('a liveness connection', () => {
  it('is closed when the peer sends more data, so that it cannot use up the capacity for other streams', () => {
    const world = new World(1);
    const [a, b] = [addSwim(world, 'a', 1, OURS), addSwim(world, 'b', 2, OURS)];
    b.join(a.address);
    world.run(1_000);
    const caller = addCaller(world, a.address);
    world.run(100);
    caller.say(pingFrom('b'));
    world.run(60_000);
    expect(caller.heard).toEqual(['opened', 'data']);
    for (let i = 0; i < 127; i += 1) caller.say(new Uint8Array(1024 * 1024));
    caller.say(new Uint8Array(1024 * 1024 - 100));
    world.run(1_000);
    const c = addSwim(world, 'c', 3, OURS);
    const operation = c.join(a.address);
    world.run(20_000);
    expect(c.outcomes.get(operation)).toMatchObject({ type: 'joined', contacted: 1 });
    expect(caller.heard.slice(2)).toEqual(['ended']);
  });

  it('is not kept when the peer claims the name of this member', () => {
    const world = new World(1);
    const a = addSwim(world, 'a', 1, OURS);
    const caller = addCaller(world, a.address);
    world.run(100);
    caller.say(pingFrom('a'));
    world.run(100);
    expect(caller.heard).toEqual(['opened', 'data', 'ended']);
  });
});
