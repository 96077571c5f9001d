import type { Page, Route } from 'playwright-core';
import { expect, it } from 'vitest';
import { describeWithChromium } from '../../support/interop.ts';
import { iconOf, visit } from '../../support/page/browser.ts';
import type { FakeAgent } from '../../support/page/fake-agent.ts';
import { isUncovered } from '../../support/page/layout.ts';
import { useStage } from '../../support/page/stage.ts';

/** The web UI does not present missing or old data as good. */

const HOUR_MS = 3_600_000;

/** Headless Chromium treats every page as visible. */
async function setHidden(page: Page, isHidden: boolean): Promise<void> {
  await page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'))`);
}

function heal({ cluster }: FakeAgent): void {
  cluster.failing.clear();
  for (const member of cluster.members) Object.assign(member, { status: 'alive', tags: { role: 'web' } });
}

function failDeploy({ cluster, publish }: FakeAgent): void {
  const hosts = { failed: ['fra-web2'] };
  cluster.releases.push({ job: 'deploy', verdict: 'differs', hosts, repairs: [{ action: 'rollback' }] });
  publish({ type: 'update', node: 'fra-web2', changed: ['maint'] });
}

describeWithChromium('the freshness of the web UI', () => {
  const { browser, standIn } = useStage();

  async function openHealthy(count: number): Promise<{ agent: FakeAgent; page: Page }> {
    const agent = await standIn({ count });
    heal(agent);
    const { page } = await visit(browser(), agent.url);
    await expect.poll(() => iconOf(page)).toBe('well');
    return { agent, page };
  }

  it('has a true title and icon if a deploy fails while the tab is hidden', async () => {
    const { agent, page } = await openHealthy(3);
    await setHidden(page, true);
    failDeploy(agent);
    await expect.poll(() => page.title()).toMatch(/^deploy failed on fra-web2\./);
    expect(await iconOf(page)).toBe('trouble');
  });

  it('marks the hidden tab of a large cluster as old, until it is shown again', async () => {
    const { agent, page } = await openHealthy(201);
    await setHidden(page, true);
    failDeploy(agent);
    expect([await page.title(), await iconOf(page)]).toEqual(['Out of date. fra-web1 · reeve', 'unknown']);
    await setHidden(page, false);
    await expect.poll(() => page.title()).toMatch(/^deploy failed on fra-web2\./);
  });

  it('does not say that all is well before the problems have loaded, or while they cannot be loaded', async () => {
    const { agent, page } = await openHealthy(3);
    const held = Promise.withResolvers<Route>();
    await page.route('**/v1/cluster-health', held.resolve, { times: 1 });
    await page.reload();
    await page.locator('.row').first().waitFor();
    expect(await page.locator('h1').innerText()).toBe('Checking for problems…');
    expect([await page.title(), await iconOf(page)]).toEqual([
      'Checking for problems… fra-web1 · reeve',
      'unknown',
    ]);
    await (await held.promise).fulfill({ status: 500 });
    await expect.poll(() => page.title()).toMatch(/^Out of date\./);
    agent.publish({ type: 'update', node: 'fra-web2' });
    await page.getByText('All 3 members are alive.').waitFor();
  });

  it('shows a server that a balancer cannot use, and the notes of a release', async () => {
    const { page } = await openHealthy(3);
    const text = "backend 'app' cannot use fra-web2 (connection refused)";
    const notes = ['Not confirmed as serving: fra-web3.'];
    const json = {
      problems: [
        {
          what: 'balancer',
          severity: 'warning',
          text,
          next: 'check the port',
          members: ['fra-web1'],
          servers: ['fra-web2'],
        },
      ],
      releases: [{ job: 'deploy', run: 'r1', verdict: 'ok', hosts: {}, repairs: [], notes }],
    };
    await page.route('**/v1/cluster-health', (route) => route.fulfill({ json }));
    await page.reload();
    await page.getByText('The balancer on fra-web1 cannot use some servers.').waitFor();
    await page.locator('.reported').getByText(text).waitFor();
    await page.locator('.releases').getByText('Not confirmed as serving: fra-web3.').waitFor();
    const row = page.locator('[data-member="fra-web2"]');
    expect(await row.locator('.symbol').first().getAttribute('class')).toBe('symbol warning');
    expect(await row.locator('.state').textContent()).toContain('unusable');
    await row.click();
    await page.locator('.own-problems').getByText('On fra-web1: check the port.').waitFor();
    expect(await page.locator('#member-title .symbol').getAttribute('class')).toBe('symbol warning');
  });

  it('ends the timelines at the last response of the agent', async () => {
    const agent = await standIn({ count: 3 });
    const page = await browser().newPage();
    await page.clock.install();
    await page.goto(`${agent.url}#hours=1`);
    const end = () =>
      page
        .locator('[data-member="fra-web1"] .span')
        .last()
        .evaluate(({ style }) => Math.round(Number.parseFloat(style.left) + Number.parseFloat(style.width)));
    await expect.poll(end).toBe(100);
    await agent.close();
    await page.getByText('This agent has not answered since').waitFor();
    await page.clock.fastForward(HOUR_MS / 2);
    await expect.poll(end).toBeLessThan(55);
    expect(await end()).toBeGreaterThan(40);
  });

  it('gives the most members that were down at once as the peak, also over 7 days', async () => {
    const agent = await standIn({ count: 44 });
    heal(agent);
    const names = agent.cluster.members.slice(1).map(({ name }) => name);
    const start = Date.now() - 30 * HOUR_MS;
    const entries = [names.slice(0, 22), names.slice(22)].flatMap((wave, minute) =>
      (['failed', 'join'] as const).flatMap((type, step) =>
        wave.map((node) => ({
          type,
          node,
          at: new Date(start + minute * 60_000 + step * 30_000).toISOString(),
        })),
      ),
    );
    const events = entries.map((entry, index) => ({ ...entry, id: index + 1 }));
    const page = await browser().newPage();
    await page.route('**/v1/events?type=*', (route) =>
      route.fulfill({ json: { first: 1, last: 1e6, events } }),
    );
    await page.goto(agent.url);
    await page.getByRole('group', { name: 'Time range' }).getByRole('button').last().click();
    await expect.poll(() => page.locator('.total > span').innerText()).toBe('Peak: 22 members failed in');
  });

  it.each([390, 1280])(
    'at %d px, asks for the token, and then opens the member in the URL',
    async (width) => {
      const { url } = await standIn({ count: 3 });
      const page = await browser().newPage({ viewport: { width, height: 800 } });
      await page.route('**/v1/**', (route) =>
        route.request().headers()['authorization'] === 'Bearer secret'
          ? route.continue()
          : route.fulfill({ status: 401 }),
      );
      await page.goto(`${url}#member=fra-web1`);
      await expect.poll(() => isUncovered(page.locator('input[name="token"]:focus'))).toBe(true);
      expect(await page.locator('#page').innerText()).not.toContain('No member has this name');
      await page.keyboard.type('secret\n');
      await page.getByText('fra-web1 is alive.').waitFor();
    },
  );
});
