import { startFakeAgent } from './fake-agent.ts';

/**
 * `npm run page -- 3000 [cut-off|long-names|problems]` serves the web UI with a synthetic cluster that
 * changes every few seconds.
 */
const [count = '40', state] = process.argv.slice(2);
const fakeAgent = await startFakeAgent({
  count: Number(count),
  isCutOff: state === 'cut-off',
  hasLongNames: state === 'long-names',
  port: 7380,
});
process.stdout.write(`${fakeAgent.url}\n`);
const { members, failing, affected } = fakeAgent.cluster;
if (state === 'problems') for (const { name } of members) affected.add(name);
for (let round = 1; ; round += 1) {
  await new Promise((resolve) => setTimeout(resolve, 4000));
  fakeAgent.jobs.advance();
  const node = members[(Math.ceil(round / 2) * 7) % members.length]?.name ?? '';
  fakeAgent.publish(round % 2 === 1 ? { type: 'failed', node } : { type: 'join', node });
  if (round % 3 !== 0) continue;
  const flapping = members[0]?.name ?? '';
  if (!failing.delete(`${flapping}/api`)) failing.add(`${flapping}/api`);
  fakeAgent.publish({ type: 'update', node: flapping, changed: ['reeve.services'] });
}
