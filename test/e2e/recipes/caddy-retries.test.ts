import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { SiteProxy } from '../../support/static-file/proxy.ts';

const HOST = '127.113.174.1';
const FIXTURES = join(import.meta.dirname, '../../../handlers-examples/caddy/fixtures');

afterEach(stopAll);

it(
  'the Caddy recipe waits for a busy server, but does not repeat a request that has reached one',
  needs({ program: 'caddy' }, '127.0.0.0/8'),
  async () => {
    let aborts = 0;
    const app = createServer((request, response) => {
      if (request.url !== '/abort') return void setTimeout(() => response.end(), 300);
      aborts += 1;
      request.destroy();
    }).listen(8000, HOST);
    onTestFinished(() => void app.close());
    await once(app, 'listening');

    const proxy = new SiteProxy(join(folderOfTest(), 'caddy'), 'caddy', { host: HOST, port: 8080 });
    const upstreams = readFileSync(join(FIXTURES, 'one.expected'), 'utf8').replace(
      '10.0.0.1:80',
      `${HOST}:8000`,
    );
    // Without keep-alive, because Go's client repeats a GET on a connection that it has reused.
    const own = 'fail_duration 1s\nunhealthy_request_count 1\ntransport http {\nkeepalive off\n}';
    proxy.write(`:8080 {\nbind ${HOST}\nreverse_proxy {\n${upstreams}\n${own}\n}\n}`);
    proxy.start();
    const status = async (path = '/') => (await fetch(`http://${proxy.address}${path}`)).status;
    await expect.poll(() => status()).toBe(200);

    const first = status();
    await once(app, 'request');
    expect(await Promise.all([first, status(), status()])).toEqual([200, 200, 200]);
    expect([await status('/abort'), aborts]).toEqual([502, 1]);
  },
);

// A static file loses a half or a third of the requests.
it.for([
  { servers: 2, fixture: 'rejoin', method: 'POST', maxLost: 25 },
  { servers: 2, fixture: 'rejoin', method: 'GET', maxLost: 25 },
  { servers: 3, fixture: 'many', method: 'POST', maxLost: 20 },
  { servers: 3, fixture: 'many', method: 'GET', maxLost: 0 },
])(
  'if one of $servers servers refuses, the Caddy recipe loses at most $maxLost of 60 $method requests',
  needs({ program: 'caddy' }, '127.0.0.0/8'),
  async ({ servers, fixture, method, maxLost }) => {
    const ports = [8001, 8002, 8003].slice(0, servers);
    for (const port of ports.slice(1)) {
      const app = createServer((request, response) => request.resume().on('end', () => response.end()));
      onTestFinished(() => void app.close());
      await once(app.listen(port, HOST), 'listening');
    }
    const proxy = new SiteProxy(join(folderOfTest(), 'caddy'), 'caddy', { host: HOST, port: 8080 });
    const output = readFileSync(join(FIXTURES, `${fixture}.expected`), 'utf8');
    const upstreams = output.replace(/^to .*/gm, () => `to ${HOST}:${ports.shift()}`);
    proxy.write(`:8080 {\nbind ${HOST}\nreverse_proxy {\n${upstreams}\n}\n}`);
    proxy.start();
    const status = async (init = {}) => (await fetch(`http://${proxy.address}/`, init)).status;
    await expect.poll(() => status()).toBe(200);

    let lost = 0;
    for (let count = 0; count < 60; count += 1)
      if ((await status({ method, body: method === 'POST' ? 'name=value' : undefined })) !== 200) lost += 1;
    expect(lost).toBeLessThanOrEqual(maxLost);
  },
);
