import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const IP = '127.138.79.1';

async function start(config: object) {
  const path = join(folderOfTest(), 'host.json');
  writeFileSync(path, JSON.stringify({ dns_addr: `${IP}:8600`, ...config }));
  const agent = await startReeve({ name: 'host', ip: IP, args: [`-config-file=${path}`] });
  const resolver = new Resolver({ timeout: 1_000, tries: 1 });
  resolver.setServers([`${IP}:8600`]);
  return {
    agent,
    resolves: (name: string, expected: string) =>
      until(`${name} resolves to ${expected}`, async () => {
        const answer = await resolver.resolve4(`${name}.service.reeve`).catch(({ code }) => [code]);
        return answer.join() === expected;
      }),
    reaches: (expected: string) =>
      until(expected, async () => {
        await using client = await RpcClient.connect({ address: { host: IP, port: 7373 } });
        const { services } = await client.call('services', {});
        return services.flatMap(({ instances }) => instances.map(({ status }) => status)).join() === expected;
      }),
  };
}

it('falls back only to instances that have passed, also after a restart', async () => {
  const marker = join(folderOfTest(), 'primary');
  writeFileSync(marker, '');
  const { agent, resolves, reaches } = await start({
    checks: { once: { run: `test -e ${marker}`, interval: '1s', failures: 1 }, never: { run: 'false' } },
    services: {
      a: { port: 1, checks: ['once'] },
      b: { port: 2, checks: ['never'] },
      c: { port: 3, checks: ['once'], fallback: false },
    },
  });
  await agent.cli(['services', 'register', '-name=d', '-port=4', '-check=once', '-fallback=false']);
  await reaches('passing,failing,passing,passing');
  rmSync(marker);
  await reaches('failing,failing,failing,failing');
  expect(await agent.cli(['restart'])).toMatchObject({ code: 0 });
  await resolves('a', IP);
  for (const name of ['b', 'c', 'd']) await resolves(name, 'ENOTFOUND');
});

it("uses the member's address for a wildcard, and omits a host whose check never passed", async () => {
  const api = createServer((_request, response) => response.end()).listen(0, IP);
  onTestFinished(() => void api.close());
  await once(api, 'listening');
  const { port } = api.address() as AddressInfo;
  const marker = join(folderOfTest(), 'ready');
  const { agent, resolves, reaches } = await start({
    checks: { host: { run: `test -e ${marker}`, interval: '1s', passes: 1 }, up: { tcp: `[::]:${port}` } },
    services: { web: { port, address: '::', checks: ['up'] } },
    tags: { role: 'db' },
  });
  await resolves('db', 'ENOTFOUND');
  writeFileSync(marker, '');
  await agent.cli([
    'services',
    'register',
    '-name=api',
    `-port=${port}`,
    '-address=0.0.0.0',
    `-check-http=http://0.0.0.0:${port}/`,
  ]);
  await reaches('passing,passing,passing');
  for (const name of ['api', 'db', 'web']) await resolves(name, IP);
});
