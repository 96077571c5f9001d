import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { reeveCli, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

const HOSTS = ['ci', 'db1', 'db2'];
const MAX_WAIT_MS = 60_000;
/** A run lasts until the test creates the file that its payload names, or removes the folder. */
const SCRIPT = `read -r step; cd "$(dirname "$0")"; echo "$step" >> "$SERF_SELF_NAME.runs"
until [ -e "$step" ] || [ ! -e "$0" ]; do sleep 0.1; done`;

afterEach(stopAll);
if (NO_NAMESPACES !== undefined) console.warn(`Skipped: event -results after an outage: ${NO_NAMESPACES}`);

it.runIf(NO_NAMESPACES === undefined)(
  'gets the results of a migration after an outage on the sender, and across restarts',
  { timeout: 180_000 },
  async () => {
    const folder = folderOfTest();
    const file = (name: string): string => join(folder, name);
    const runs = (host: string): string =>
      existsSync(file(`${host}.runs`)) ? readFileSync(file(`${host}.runs`), 'utf8') : '';
    const network = await namespaceNetwork(HOSTS);
    onTestFinished(() => network.close());
    const cli = (host: string, line: string) => reeveCli(line.split(' '), { within: network.enter(host) });
    const isWhole = async (host: string) => (await cli(host, 'members')).stdout.match(/alive/g)?.length === 3;
    const healed = () =>
      Promise.all(HOSTS.map((host) => until(`${host} to list all`, () => isWhole(host), MAX_WAIT_MS)));
    writeFileSync(file('migrate.sh'), SCRIPT);
    for (const host of HOSTS) {
      const seed = host === 'ci' ? [] : [`-retry-join=${network.address('ci')}`, '-retry-interval=1s'];
      const handler = host === 'ci' ? [] : [`-event-handler=user:migrate=sh ${file('migrate.sh')}`];
      const args = ['agent', `-node=${host}`, `-bind=${network.address(host)}`, '-profile=local'];
      spawnReeve([...args, ...seed, ...handler], { within: network.enter(host) });
    }
    await healed();

    const waiting = cli('ci', 'event -wait migrate v1');
    await until('both runs', () => runs('db1') !== '' && runs('db2') !== '', MAX_WAIT_MS);
    network.cut(['ci'], 'everything');
    const { code, stdout, stderr } = await waiting;
    expect([code, stdout]).toEqual([2, expect.stringContaining('2 unknown')]);
    expect(await cli('ci', 'event -wait migrate v0')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('nothing was sent'),
    });
    network.heal();
    await healed();
    const again = /run: \w+ (event -results .*)/.exec(stderr)?.[1] ?? stderr;
    expect((await cli('ci', again.replace('-results', '-results -timeout=3s'))).code).toBe(2);
    writeFileSync(file('v1'), '');
    const succeeded = { code: 0, stdout: expect.stringContaining('2 succeeded, 1 without a handler') };
    for (const host of ['ci', 'db1']) expect(await cli(host, again)).toMatchObject(succeeded);

    const second = cli('ci', 'event -wait migrate v2');
    await until('the second run', () => runs('db1').includes('v2'), MAX_WAIT_MS);
    expect(await cli('ci', 'restart')).toMatchObject({ code: 0 });
    writeFileSync(file('v2'), '');
    expect(await second).toMatchObject(succeeded);
    expect(await cli('db2', again)).toMatchObject(succeeded);
    expect(await cli('db1', 'restart')).toMatchObject({ code: 0 });
    expect(await cli('db1', again)).toMatchObject(succeeded);
    expect([runs('db1'), runs('db2')]).toEqual(['v1\nv2\n', 'v1\nv2\n']);
  },
);
