import { parseArgs } from 'node:util';
import { type Agent, connect, formCluster, median, sleep, stopAll, timeUntil } from '../fleet.ts';

/**
 * How long after a `kill -9` the last agent reports the member as failed, beside real Serf: one cluster after the other, since
 * both load the machine. Run: npm run bench -- killed [--nodes 24 --kills 3]
 */

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '24' }, kills: { type: 'string', default: '3' } },
});
const SIZE = Number(values.nodes);
const KILLS = Number(values.kills);
/** Lifelines and, after a burst of joins, calm. */
const SETTLE_MS = 15_000;
const GIVE_UP_MS = 60_000;

for (const [block, kind] of (['serf', 'reeve'] as const).entries()) {
  const agents = await formCluster(`127.22.${block + 1}`, SIZE, () => kind);
  await sleep(SETTLE_MS);
  const failed = new Map<string, number[]>();
  for (const agent of agents) {
    const client = await connect(agent);
    const events = await client.stream('member-failed');
    void (async () => {
      for await (const event of events) {
        if (!('members' in event)) continue;
        for (const { name } of event.members)
          failed.set(name, [...(failed.get(name) ?? []), performance.now()]);
      }
    })().catch(() => undefined);
  }
  const took: number[] = [];
  for (let i = 0; i < KILLS; i += 1) {
    const victim = agents.pop() as Agent;
    const killedAt = performance.now();
    victim.process.kill('SIGKILL');
    const isKnown = async (): Promise<boolean> => (failed.get(victim.name)?.length ?? 0) >= agents.length;
    await timeUntil(`everybody reports ${victim.name}`, isKnown, GIVE_UP_MS);
    took.push(Math.max(...(failed.get(victim.name) ?? [])) - killedAt);
    await sleep(3_000);
  }
  const wrong = [...failed.keys()].filter((name) => agents.some((agent) => agent.name === name));
  process.stdout.write(
    `${kind}, ${SIZE} agents: the last one reports a killed member after ${took.map((ms) => (ms / 1000).toFixed(2)).join(', ')} s, median ${(median(took) / 1000).toFixed(2)} s; live members reported failed: ${wrong.length}\n`,
  );
  await stopAll();
}
