import { createServer, type Server } from 'node:http';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { CHROMIUM_BIN, describeWithChromium } from '../../support/interop.ts';
import { until } from '../../support/until.ts';

/** What the page of another site can learn from an agent on the host of whoever looks at it: nothing. */

const AGENT = '127.117.0.1';
const SITE = '127.117.0.9';
const SECRET = 'crown-jewels';

/** Every way a page has to load something, and what it can make of it. */
const ATTACK = `async (agent) => {
  const loot = {};
  const attempt = async (name, work) => {
    loot[name] = String(await work().catch((error) => 'refused ' + error));
  };
  const element = (name, address, more = {}) => new Promise((resolve) => {
    const one = Object.assign(document.createElement(name), more);
    one.onload = () => resolve('loaded ' + (one.contentDocument?.body?.textContent ?? one.naturalWidth ?? ''));
    one.onerror = () => resolve('refused');
    one[name === 'link' ? 'href' : 'src'] = address;
    document.body.append(one);
  });
  window.stolen = (data) => { loot.jsonp = JSON.stringify(data); };
  await attempt('fetch', async () => (await fetch(agent + '/v1/members')).text());
  await attempt('opaque', async () => (await fetch(agent + '/v1/members', { mode: 'no-cors' })).text());
  await attempt('credentials', async () => (await fetch(agent + '/metrics', { credentials: 'include' })).text());
  await attempt('script', () => element('script', agent + '/v1/members?callback=stolen'));
  await attempt('style', () => element('link', agent + '/metrics', { rel: 'stylesheet' }));
  await attempt('image', () => element('img', agent + '/v1/members'));
  await attempt('frame', () => element('iframe', agent + '/v1/members'));
  await attempt('events', () => new Promise((resolve) => {
    const source = new EventSource(agent + '/v1/events?after=0');
    source.onmessage = ({ data }) => resolve(data);
    source.onerror = () => resolve('refused');
  }));
  return loot;
}`;

const state = folderOfFile();

describeWithChromium('an agent accessed from a cross-origin page', () => {
  let site: Server;
  let browser: Browser;

  beforeAll(async () => {
    const flags = [`-bind=${AGENT}`, '-rpc-addr=none', `-http-addr=${AGENT}:7470`, `-tag=role=${SECRET}`];
    // Without a state directory, the agent would need the default socket, which any other agent on this machine may hold.
    spawnReeve(['run', ...flags, `-state-dir=${state}`]);
    site = createServer((_request, response) => {
      response.writeHead(200, { 'content-type': 'text/html' });
      response.end('<!doctype html><title>Win a prize</title><body>');
    });
    await new Promise<void>((resolve) => site.listen(8080, SITE, resolve));
    const names = `MAP evil.test ${SITE}, MAP rebound.test ${AGENT}`;
    browser = await chromium.launch({
      executablePath: CHROMIUM_BIN ?? '',
      args: [
        `--host-resolver-rules=${names}`,
        // Newer browsers keep sites from local addresses by themselves; what the agent does is to be seen here.
        '--disable-features=BlockInsecurePrivateNetworkRequests,PrivateNetworkAccessSendPreflights,LocalNetworkAccessChecks',
      ],
    });
    await until(
      'the agent tells its members',
      async () => {
        const answer = await fetch(`http://${AGENT}:7470/v1/members`).catch(() => undefined);
        return (await answer?.text())?.includes(SECRET) === true;
      },
      { failFast: true },
    );
  }, 120_000);

  afterAll(async () => {
    await browser?.close();
    site?.close();
    await stopAll();
  });

  async function attack(page: Page, target: string): Promise<Readonly<Record<string, string>>> {
    return (await page.evaluate(`(${ATTACK})(${JSON.stringify(target)})`)) as Record<string, string>;
  }

  it('exposes no data through fetch, script, style, image, frame or events', async () => {
    const page = await browser.newPage();
    await page.goto('http://evil.test:8080/');
    const loot = await attack(page, `http://${AGENT}:7470`);
    expect(Object.keys(loot)).toHaveLength(8);
    expect(JSON.stringify(loot)).not.toContain(SECRET);
    expect(loot).toMatchObject({
      fetch: expect.stringContaining('refused'),
      script: 'refused',
      image: 'refused',
    });
    expect(loot['opaque']).not.toContain('members');
    await page.close();
  });

  it('exposes no data after DNS rebinding', async () => {
    const page = await browser.newPage();
    const url = 'http://rebound.test:7470/prize';
    // Served before the name changed; everything else goes to the agent, which the browser takes for the same site.
    await page.route(url, (route) =>
      route.fulfill({ contentType: 'text/html', body: '<!doctype html><body>' }),
    );
    await page.goto(url);
    const loot = await attack(page, '');
    expect(loot['fetch']).toContain('the name in the Host header is not allowed');
    expect(JSON.stringify(loot)).not.toContain(SECRET);
    await page.close();
  });

  it('serves the web UI on direct navigation, without browser errors', async () => {
    const page = await browser.newPage();
    const complaints: string[] = [];
    page.on('console', (message) => {
      // Browsers ask for an icon of their own accord.
      const isIcon = message.location().url.endsWith('/favicon.ico');
      if (message.type() === 'error' && !isIcon) complaints.push(message.text());
    });
    await page.goto(`http://${AGENT}:7470/v1/members`);
    expect(await page.textContent('body')).toContain(SECRET);
    expect(complaints).toEqual([]);
    await page.close();
  });
});
