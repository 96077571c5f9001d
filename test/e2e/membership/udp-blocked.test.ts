import { readFileSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import { startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { proxyTcp } from '../../support/host/tcp-proxy.ts';
import { until } from '../../support/until.ts';

const servers: Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});
afterAll(stopAll);

it('a member whose UDP port is blocked joins over TCP, stays alive, and the log says what to open', async () => {
  servers.push(await proxyTcp('127.106.1.3', '127.106.1.1'));
  const open = await startReeve({ name: 'open', ip: '127.106.1.2' });
  const blocked = await startReeve({
    name: 'blocked',
    ip: '127.106.1.1',
    args: ['-advertise=127.106.1.3:7946', '-join=127.106.1.2'],
  });
  await waitForMember(open, 'blocked', 'alive');
  await waitForMember(blocked, 'open', 'alive');
  await until('the warning', () => open.logs().includes('allow UDP traffic to and from 127.106.1.3:7946'));
  const drops = JSON.parse((await open.cli(['info', '-format=json'])).stdout) as {
    drops?: Record<string, string>;
  };
  expect(Number(drops.drops?.['udp-blocked'])).toBeGreaterThan(0);
  expect((await open.members()).get('blocked')?.status).toBe('alive');
  // A single late TCP ping clears the problem until the next probe.
  await expect
    .poll(async () => (await open.cli(['health'])).stdout)
    .toContain('only TCP works between this node and blocked; UDP is blocked');
});

it('a member whose UDP port is blocked is not counted as missing when another one dies', async () => {
  servers.push(await proxyTcp('127.106.2.3', '127.106.2.1'));
  const folder = folderOfTest();
  const [template, target, config] = ['names.liquid', 'names', 'config.json'].map((name) =>
    join(folder, name),
  );
  writeFileSync(template!, '{% for m in members %}\n{{ m.name }}\n{% endfor %}\n');
  const names = {
    template,
    target,
    guards: { max_removed: 1 },
    wait: { min: '100ms' },
    fields: { name: 'word' },
  };
  writeFileSync(config!, JSON.stringify({ renderers: { names } }));
  const open = await startReeve({ name: 'open', ip: '127.106.2.2', args: [`-config-file=${config}`] });
  const args = ['-join=127.106.2.2'];
  await startReeve({ name: 'blocked', ip: '127.106.2.1', args: ['-advertise=127.106.2.3:7946', ...args] });
  // Who sees that death too; the blocked one hears nobody.
  await startReeve({ name: 'fourth', ip: '127.106.2.5', args });
  const third = await startReeve({ name: 'third', ip: '127.106.2.4', args });
  const lists = (text: string) => () => readFileSync(target!, 'utf8') === text;
  await until('all are listed', lists('blocked\nfourth\nopen\nthird\n'));
  await until('the warning', () => open.logs().includes('allow UDP traffic to and from 127.106.2.3:7946'));
  third.kill('SIGKILL');
  await until('it is taken out', lists('blocked\nfourth\nopen\n'));
});
