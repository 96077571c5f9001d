import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import type { SimNode } from '../../src/sim/cluster/node.ts';
import { IDEAL_CONDITIONS } from '../../src/sim/world/network/conditions.ts';
import { echo, inbox, KEY, request, send, threeNodes } from '../support/machines/direct-cluster.ts';

const FAULTS = { loss: 0.1, duplicate: 0.3, corrupt: 0.02, jitterMs: 20, tailMs: 30, streamCut: 0.1 };
const NOT_DELIVERED = ['ERR_DIRECT_UNREACHABLE', 'ERR_DIRECT_TOPIC'];

describe('the direct channel in a simulated cluster', () => {
  it.each([1, 2, 3])('delivers at most once despite loss, duplication and restarts (seed %i)', (seed) => {
    const { cluster, world } = threeNodes({}, seed);
    const random = seededRandom(seed, 'restarts');
    const messages: string[] = [];
    const handled: string[] = [];
    const requests = new Map<string, { results: string[]; isOrphaned: () => boolean }>();
    const listen = (node: SimNode): void => {
      inbox(node, messages);
      echo(node, handled);
    };
    const pairs = cluster.nodes.flatMap((from) =>
      cluster.nodes.flatMap((to) => (from === to ? [] : [{ from, to }])),
    );
    cluster.nodes.forEach(listen);
    Object.assign(world.conditions, FAULTS);
    const rounds = 120;
    for (let round = 0; round < rounds; round += 1) {
      for (const { from, to } of pairs) {
        const text = `${to.name}${round}`;
        send(from, to.name, text);
        if (round % 6 !== 0) continue;
        const { startCount } = from;
        const isOrphaned = (): boolean => from.startCount !== startCount;
        requests.set(`${from.name}:${text}`, { results: request(from, to.name, text), isOrphaned });
      }
      world.run(random.below(500));
      if (round % 12 !== 0) continue;
      const node = cluster.nodes[random.below(3)] as SimNode;
      node.crash({ powerLoss: random.below(2) === 0 });
      node.boot();
      listen(node);
      node.join(cluster.nodes.filter((other) => other !== node));
    }
    Object.assign(world.conditions, IDEAL_CONDITIONS);
    world.run(2_000);

    expect(new Set(messages).size).toBe(messages.length);
    expect(messages.length).toBeGreaterThan(0.7 * rounds * pairs.length);
    expect(new Set(handled).size).toBe(handled.length);
    expect(handled.length).toBeGreaterThan(requests.size / 2);
    for (const [key, { results, isOrphaned }] of requests) {
      if (results.length === 0 && isOrphaned()) continue;
      const [result = ''] = results;
      expect(results, key).toHaveLength(1);
      if (NOT_DELIVERED.includes(result)) expect(handled).not.toContain(key);
      else if (!result.startsWith('ERR_')) expect(key.slice(2)).toBe(result);
    }

    for (const { from, to } of pairs) send(from, to.name, 'first');
    world.run(10);
    messages.length = 0;
    for (const { from, to } of pairs) send(from, to.name, 'second');
    world.run(2);
    expect(messages).toHaveLength(pairs.length);
  });

  it('keeps its sessions and connections during a key rotation', () => {
    const { world, a, b } = threeNodes();
    const messages = inbox(b);
    const finish: (() => void)[] = [];
    b.serf.direct.requests.serve('t', (_now, _from, payload, respond) => {
      finish.push(() => b.run((now) => respond(now, payload)));
    });
    const results = request(a, 'b', 'spanning', 60_000);
    const next = new Uint8Array(32).fill(9);
    const steps = [
      () => b.config.swim.keyring?.add(next),
      () => a.config.swim.keyring?.add(next),
      () => a.config.swim.keyring?.use(next),
      () => b.config.swim.keyring?.use(next),
      () => a.config.swim.keyring?.remove(KEY),
      () => b.config.swim.keyring?.remove(KEY),
    ];
    for (const step of steps) {
      step();
      send(a, 'b', 'message');
      world.run(4_000);
    }
    finish[0]?.();
    world.run(10);
    expect([a.config.swim.keyring?.size, messages.length, results]).toEqual([1, steps.length, ['spanning']]);
  });

  it('sends nothing and draws no random numbers until it is used', () => {
    const trafficOf = (listens: boolean) => {
      const { cluster, world } = threeNodes();
      for (const node of listens ? cluster.nodes : []) {
        inbox(node);
        echo(node);
      }
      world.run(30_000);
      return cluster.nodes.map((node) => ({ traffic: node.traffic, counters: node.serf.counters }));
    };
    const listening = trafficOf(true);
    expect(listening).toEqual(trafficOf(false));
    expect(listening.flatMap(({ counters }) => [...counters.keys()]).join()).not.toContain('direct');
  });
});
