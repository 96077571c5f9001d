// A Serf cluster and a reeve cluster that run at the same time and take turns, so that both see the same machine.

import { readdirSync, readFileSync } from 'node:fs';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { type Agent, connect, formCluster, sleep } from '../fleet.ts';

/** The time in which the gossip about the joins, or about the previous round, ends. */
export const SETTLE_MS = 5_000;
export const QUERY_TIMEOUT_MS = 2_000;
const ANSWER = new TextEncoder().encode('0.25');

export interface Fleet {
  readonly kind: Agent['kind'];
  /** The first three bytes of the agents' addresses. */
  readonly block: string;
  readonly agents: readonly Agent[];
  readonly clients: readonly RpcClient[];
}

/** Forms the Serf cluster at `PREFIX.1.N` and the reeve cluster at `PREFIX.2.N`, and waits until both are quiet. */
export async function formFleets(prefix: string, size: number): Promise<Fleet[]> {
  const fleets: Fleet[] = [];
  for (const kind of ['serf', 'reeve'] as const) {
    const block = `${prefix}.${fleets.length + 1}`;
    const agents = await formCluster(block, size, () => kind);
    fleets.push({ kind, block, agents, clients: await Promise.all(agents.map(connect)) });
  }
  await sleep(SETTLE_MS);
  return fleets;
}

/** Makes every agent answer queries through an RPC stream. */
export async function answerQueries({ agents }: Fleet): Promise<void> {
  for (const responder of await Promise.all(agents.map(connect))) {
    const events = await responder.stream('query');
    void (async () => {
      for await (const event of events)
        if ('id' in event) responder.respond(event.id, ANSWER).catch(() => {});
    })().catch(() => {});
  }
}

/** The CPU time of all threads of the agents. The scheduler's statistics are finer than the 10 ms ticks in `stat`. */
export function cpuMs({ agents }: Fleet): number {
  const threads = agents.flatMap(({ pid }) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}/schedstat`),
  );
  return threads.reduce((sum, file) => sum + Number.parseInt(readFileSync(file, 'utf8'), 10), 0) / 1e6;
}
