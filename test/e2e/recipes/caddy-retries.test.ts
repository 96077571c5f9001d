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
const RECIPE_OUTPUT = join(import.meta.dirname, '../../../handlers-examples/caddy/fixtures/one.expected');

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
    const upstreams = readFileSync(RECIPE_OUTPUT, 'utf8').replace('10.0.0.1:80', `${HOST}:8000`);
    // Without keep-alive, because Go's client repeats a GET on a connection that it has reused.
    const own = 'fail_duration 1s\nunhealthy_request_count 1\ntransport http {\nkeepalive off\n}';
    proxy.write(`:8080 {\nbind ${HOST}\nreverse_proxy {\n${upstreams}\n${own}\n}\n}`);
    proxy.start();
    const status = async (path = '/') => (await fetch(`http://${proxy.address}${path}`)).status;
    await expect.poll(status).toBe(200);

    const first = status();
    await once(app, 'request');
    expect(await Promise.all([first, status(), status()])).toEqual([200, 200, 200]);
    expect([await status('/abort'), aborts]).toEqual([502, 1]);
  },
);
