import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { type Daemon, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

const NAMES = ['n1', 'n2', 'n3'];
const ipOf = (name: string): string => `127.87.31.${NAMES.indexOf(name) + 1}`;
/** An agent that has left forgets its peers, so each agent needs the addresses of the others. */
const JOIN = ['-retry-interval=1s', ...NAMES.map((name) => `-retry-join=${ipOf(name)}`)];

afterEach(stopAll);

it('moves a duty with voters on request, when its owner stops, and when its owner is killed', async () => {
  const folder = folderOfTest();
  const [log, config] = [join(folder, 'log'), join(folder, 'config.json')];
  // The first `duty-lost` of each agent has no epoch, and is left out.
  const run = `[ -z "$REEVE_DUTY_EPOCH" ] || echo $SERF_SELF_NAME $SERF_EVENT $REEVE_DUTY_EPOCH $REEVE_DUTY_REASON >> ${log}`;
  // With this grace period, only the lease can cause a takeover before the test times out. The lease is long enough
  // for an owner that stalls on a busy machine.
  writeFileSync(
    config,
    JSON.stringify({ duties: { vip: { run, voters: NAMES, grace: '10m', lease: '5s' } } }),
  );
  writeFileSync(log, '');
  const agents = new Map<string, Daemon>();
  const start = async (name: string): Promise<void> => {
    const args = [`-config-file=${config}`, `-state-dir=${join(folder, name)}`, ...JOIN];
    agents.set(name, await startReeve({ name, ip: ipOf(name), args }));
  };
  await start('n1');
  await Promise.all(['n2', 'n3'].map(start));
  const events = (): string[][] =>
    readFileSync(log, 'utf8')
      .split('\n')
      .flatMap((line) => (line === '' ? [] : [line.split(' ')]));
  const nextOwner = (previous: string): Promise<string> =>
    until(`an owner after '${previous}'`, () => {
      const [name, event] = events().at(-1) ?? [];
      return event === 'duty-acquired' && name !== previous && name;
    });
  const untilOwnerIsKnown = (name: string, owner: string) =>
    until(`${name} to see ${owner} as the owner`, async () => {
      return (await agents.get(name)?.cli(['duty']))?.stdout.includes(`${owner} owns it`);
    });

  const first = await nextOwner('');
  const second = NAMES.find((name) => name !== first) ?? '';
  await untilOwnerIsKnown(second, first);
  expect(await agents.get(second)?.cli(['duty', 'move', 'vip'])).toMatchObject({ code: 0 });
  expect(await nextOwner(first)).toBe(second);
  agents.get(second)?.kill('SIGINT');
  const third = await nextOwner(second);
  await start(second);
  await untilOwnerIsKnown(second, third);
  agents.get(third)?.kill('SIGKILL');
  const fourth = await nextOwner(third);

  expect(events().map(([name, event, , reason = '']) => `${name} ${event} ${reason}`.trim())).toEqual([
    `${first} duty-acquired`,
    `${first} duty-lost handover`,
    `${second} duty-acquired`,
    `${second} duty-lost handover`,
    `${third} duty-acquired`,
    `${fourth} duty-acquired`,
  ]);
  const epochs = events().flatMap(([, event, epoch]) => (event === 'duty-acquired' ? [Number(epoch)] : []));
  expect(epochs).toEqual([...new Set(epochs)].sort((a, b) => a - b));
});
