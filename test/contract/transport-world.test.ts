import { World } from '../../src/sim/world/world.ts';
import { WorldTransport } from '../sim/platform/transport.ts';
import { type TransportLab, transportContract } from './transport.ts';

function worldLab(jitterMs: number): () => TransportLab {
  return () => {
    const world = new World(5);
    world.conditions.jitterMs = jitterMs;
    let hosts = 0;
    return {
      create() {
        hosts += 1;
        const ip = `10.0.0.${hosts}`;
        return { ip, transport: new WorldTransport(world, { ip, port: 7946 }) };
      },
      async runUntil(done) {
        if (world.runUntil(done, 5_000) === undefined) throw new Error('the world did not get there in 5 s');
      },
      async settle() {
        world.run(1_000);
      },
    };
  };
}

transportContract('virtual world', worldLab(0));
transportContract('virtual world with jitter', worldLab(20));
