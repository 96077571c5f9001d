import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import type { RequestHandler } from '../../../src/swim/direct/requests.ts';
import { hasConverged } from '../../sim/converged.ts';

export const KEY = new Uint8Array(16).fill(7);

/** Three simulated nodes that have joined each other, with encryption and a one-way latency of 1 ms. */
export function threeNodes(config: SimNodeConfig = {}, seed = 1) {
  const cluster = new SimCluster({ seed, config: { keys: [KEY], ...config } });
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  b.join([a]);
  c.join([a]);
  cluster.world.runUntil(() => hasConverged(cluster), 5_000);
  return { cluster, world: cluster.world, a, b, c };
}

/** Collects the messages that the node's current process receives on the topic `t`, as `from:text`. */
export function inbox(node: SimNode, received: string[] = []): string[] {
  node.direct.onMessage('t', (from, payload) => received.push(`${from}:${Buffer.from(payload)}`));
  return received;
}

export function send(from: SimNode, to: string, text: string): void {
  from.direct.send(to, 't', Buffer.from(text));
}

export function counter(node: SimNode, name: string): number {
  return node.serf.counters.get(name) ?? 0;
}

export function serve(node: SimNode, handler: RequestHandler): void {
  node.serf.direct.requests.serve('t', handler);
}

/** Answers each request on the topic `t` with its payload, and collects the requests as `from:text`. */
export function echo(node: SimNode, handled: string[] = []): string[] {
  serve(node, (now, from, payload, respond) => {
    handled.push(`${from}:${Buffer.from(payload)}`);
    respond(now, payload);
  });
  return handled;
}

/** Sends a request on the topic `t`. The returned list receives the reply's text or the error's code. */
export function request(
  from: SimNode,
  member: string,
  body: string | Uint8Array,
  timeoutMs = 1_000,
): string[] {
  const results: string[] = [];
  const payload = typeof body === 'string' ? Buffer.from(body) : body;
  from.run((now) =>
    from.serf.direct.requests.send(now, { member, topic: 't', payload, timeoutMs }, (_at, reply) => {
      results.push(reply instanceof Error ? reply.code : Buffer.from(reply).toString());
    }),
  );
  return results;
}
