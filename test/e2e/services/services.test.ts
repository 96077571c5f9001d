import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

it('takes only the affected service of a host with web, api and redis out of service', async () => {
  const ip = '127.138.77.1';
  let apiStatus = 200;
  const api = createServer((_request, response) => response.writeHead(apiStatus).end()).listen(0, ip);
  onTestFinished(() => void api.close());
  await once(api, 'listening');
  const { port } = api.address() as AddressInfo;
  const config = join(folderOfTest(), 'host.json');
  writeFileSync(
    config,
    JSON.stringify({
      checks: { 'api-up': { http: `http://${ip}:${port}/health`, interval: '1s', failures: 1 } },
      services: { web: { port: 8080, tags: ['blue'], weight: 10 }, api: { port, checks: ['api-up'] } },
    }),
  );
  // The local profile allows only one second for a join.
  const [host, peer] = await Promise.all([
    startReeve({ name: 'host', ip, args: ['-profile=lan', `-config-file=${config}`] }),
    startReeve({ name: 'peer', ip: '127.138.77.2', args: ['-profile=lan'] }),
  ]);
  await using client = await RpcClient.connect({ address: { host: peer.ip, port: 7373 } });
  await client.join([ip], false);
  const peerSees = (expected: string) =>
    until(expected, async () => {
      const instances = (await client.call('services', {})).services.flatMap((one) => one.instances);
      return instances.map(({ id, status }) => `${id}=${status}`).join(' ') === expected;
    });

  const registered = await host.cli(['services', 'register', '-name=redis', '-port=6379', '-ttl=1h']);
  expect(registered.stdout, registered.stderr).toMatch(
    /^Service redis is registered on host; renew it before/,
  );
  await peerSees('api=passing redis=passing web=passing');

  apiStatus = 500;
  await peerSees('api=failing redis=passing web=passing');
  expect((await host.cli(['health'])).stdout).toContain("service 'api' is failing");

  await host.cli(['maint', 'on', '-service=redis', 'upgrade']);
  expect(await host.cli(['restart'])).toMatchObject({ code: 0 });
  expect((await host.cli(['maint'])).stdout).toMatch(/Service redis on host is in maintenance .*: upgrade/);
  await peerSees('api=failing redis=maintenance web=passing');
  expect((await peer.cli(['services'])).stdout.split('\n')).toEqual([
    'SERVICE  HEALTHY  PROBLEMS',
    'api      0/1      host: a check of the service fails',
    'redis    0/1      host: the service is in maintenance',
    'web      1/1',
    '',
  ]);

  await host.cli(['services', 'deregister', 'redis']);
  await peerSees('api=failing web=passing');
});
