import { parseArgs } from 'node:util';
import { type Agent, connect, formCluster, median, sleep, stopAll, timeUntil } from '../fleet.ts';

/**
 * Measures the time from `kill -9` of one or more agents until the last survivor has reported all of them. Serf and reeve
 * take turns, because both load the machine, and each run has a new cluster.
 * Run: npm run bench -- killed [--nodes 24] [--together 1] [--runs 3] [--only reeve|serf]
 */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    together: { type: 'string', default: '1' },
    runs: { type: 'string', default: '3' },
    only: { type: 'string' },
  },
});
const SIZE = Number(values.nodes);
const TOGETHER = Number(values.together);
/** Time for the liveness connections to open, and for the load of the start to pass. */
const SETTLE_MS = 15_000;
const GIVE_UP_MS = 120_000;

/** Returns the time until the last report, and the number of reports about survivors. */
async function measure(kind: Agent['kind'], run: number): Promise<{ lastMs: number; wrong: number }> {
  const survivors = await formCluster(`127.22.${run + 1}`, SIZE, () => kind);
  // The names determine the ring neighbours, so each run kills other agents.
  const victims = survivors.splice(run % (SIZE - TOGETHER + 1), TOGETHER);
  await sleep(SETTLE_MS);
  const reports: number[] = [];
  let wrong = 0;
  for (const agent of survivors) {
    const events = await (await connect(agent)).stream('member-failed');
    void (async () => {
      for await (const event of events) {
        for (const { name } of 'members' in event ? event.members : []) {
          if (victims.some((victim) => victim.name === name)) reports.push(performance.now());
          else wrong += 1;
        }
      }
    })().catch(() => undefined);
  }
  const killedAt = performance.now();
  for (const victim of victims) victim.process.kill('SIGKILL');
  await timeUntil('all reports', async () => reports.length >= survivors.length * TOGETHER, GIVE_UP_MS);
  return { lastMs: Math.max(...reports) - killedAt, wrong };
}

const seconds = (ms: number): string => (ms / 1_000).toFixed(2);
for (const kind of ['serf', 'reeve'] as const) {
  if (values.only !== undefined && values.only !== kind) continue;
  const results = [];
  for (let run = 0; run < Number(values.runs); run += 1)
    results.push(await measure(kind, run).finally(stopAll));
  const took = results.map(({ lastMs }) => lastMs);
  process.stdout.write(
    `${kind}, ${TOGETHER} of ${SIZE} agents killed: last report after ${took.map(seconds).join(', ')} s, ` +
      `median ${seconds(median(took))} s; ${results.reduce((sum, { wrong }) => sum + wrong, 0)} false reports\n`,
  );
}
