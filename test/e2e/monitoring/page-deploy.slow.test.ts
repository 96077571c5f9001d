import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { describeWithChromium } from '../../support/interop.ts';
import { barriers, startBrowser, visit } from '../../support/page/browser.ts';
import { DeployCluster, NAMES, type Name } from '../../support/page/deploy-cluster.ts';

/** The web UI during and after deploys. `lb` does not declare the job. The tests share one cluster, and run in order. */

const cluster = new DeployCluster(folderOfFile());
const { agents, urls, mark, unmark, deploy } = cluster;
let browser: Browser;

async function open(name: Name, hash = ''): Promise<Page> {
  const { page } = await visit(browser, urls[name] + hash);
  return page;
}

const headline = (page: Page): Promise<string> => page.locator('h1').innerText();

describeWithChromium('the web UI and deploys', () => {
  beforeAll(async () => {
    browser = await startBrowser();
    await cluster.startAll();
    expect(await deploy('lb', 'v1')).toMatchObject({ code: 0 });
  });
  afterAll(() => Promise.all([browser.close(), stopAll()]));

  it('says that a healthy deploy is running, and shows no problem', async () => {
    const pages = await Promise.all(NAMES.map((name) => open(name)));
    mark('hold-web2');
    const running = deploy('lb', 'v2');
    for (const page of pages) {
      await page.locator('[data-state="updating"]').getByText('web2').waitFor();
      expect(await headline(page)).toMatch(/^deploy is running\. All 3 members are alive/);
      expect(await page.locator('h1 strong, .reported').count()).toBe(0);
      expect(await page.locator('.node').innerText()).toContain('is healthy');
    }
    unmark('hold-web2');
    expect(await running).toMatchObject({ code: 0 });
    for (const page of pages) await page.getByText('deploy is current on all live hosts.').waitFor();
  });

  it('names the host on which a deploy failed, and not the host on which it succeeded', async () => {
    const page = await open('web1');
    mark('broken-web2-v3');
    // The coordinator's own host is updated last.
    expect(await deploy('web2', 'v3')).toMatchObject({ code: 1 });
    await expect.poll(() => page.locator('h1 strong').allInnerTexts()).toEqual(['deploy failed on web2. ']);
  });

  it('shows that verdict, the releases and the repair on a member that took no part', async () => {
    const page = await open('lb');
    await expect.poll(() => headline(page)).toMatch(/^deploy failed on web2\. All 3/);
    expect(await page.locator('.releases').innerText()).toMatch(
      /failed\s+web2\s+a later run\s+web1.*Roll back/s,
    );
    expect(await barriers(page)).toEqual([]);
    await page.locator('[data-member="web2"]', { hasText: 'deploy failed' }).click();
    await page.locator('.why').waitFor();
    const panel = await page.locator('.member').innerText();
    expect(panel).toMatch(/deploy failed on web2.*Roll back: sudo reeve status/s);
    expect(panel).toContain('A successful run of the job returns the host to service');
    expect(panel).not.toMatch(/wait for the run|when its job succeeds|progress/);
  });

  it('clears the verdict after a rollback, and reports a script that fails on the first host', async () => {
    const page = await open('lb');
    expect(await deploy('web1', 'v2')).toMatchObject({ code: 0 });
    await expect.poll(() => headline(page)).toBe('All 3 members are alive.');
    mark('broken-web1-v4');
    expect(await deploy('web2', 'v4')).toMatchObject({ code: 1 });
    await expect.poll(() => headline(page)).toMatch(/^deploy failed on web1\. All 3/);
    expect(await deploy('web2', 'v2')).toMatchObject({ code: 0 });
  });

  it('keeps a run interrupted when it is opened just after its coordinator was killed', async () => {
    const page = await open('web1', '#view=jobs');
    mark('hold-web1');
    const running = agents.lb.cli(['job', 'run', '-watch-time=0', '-detach', 'deploy', 'v9']);
    const run = page.locator('.run').first();
    await run.getByText('1 running').waitFor();
    await running;
    agents.lb.kill('SIGKILL');
    await run.locator('.outcome', { hasText: 'interrupted' }).waitFor();
    await run.click();
    const states = new Set<string>();
    await expect
      .poll(async () => {
        states.add(await run.locator('.outcome').innerText());
        return page.locator('.target').count();
      })
      .toBe(2);
    expect([...states]).toEqual(['interrupted']);
    const response = await fetch(`${urls.web1}v1/jobs/${await run.getAttribute('data-run')}`);
    expect(await response.json()).toMatchObject({ state: 'interrupted' });
    unmark('hold-web1');
  });
});
