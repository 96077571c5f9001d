import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { JobList, TargetState } from '../../../src/api/jobs.ts';
import type { PublicRunStatus } from '../../../src/api/public-status.ts';
import { stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { describeWithChromium } from '../../support/interop.ts';
import { iconOf, startBrowser, visit } from '../../support/page/browser.ts';
import { DeployCluster, type Name } from '../../support/page/deploy-cluster.ts';
import { isUncovered } from '../../support/page/layout.ts';

/** Two pages of `lb`, a narrow and a wide one, stay open while deploys fail. The tests share one cluster, and run in order. */

/** After a stalled request, a page needs its timeout of 10 s, a pause of up to 5 s, and a new survey. */
const MAX_RECOVERY_MS = 30_000;

const cluster = new DeployCluster(folderOfFile());
const { agents, urls, mark, unmark, deploy } = cluster;
let browser: Browser;
let pages: Page[];

async function get<T>(path: string): Promise<T> {
  return (await (await fetch(`${urls.lb}v1/${path}`)).json()) as T;
}

async function activeRun(): Promise<PublicRunStatus | undefined> {
  const run = (await get<JobList>('jobs')).runs.find(({ state }) => state === 'running');
  return run && get<PublicRunStatus>(`jobs/${run.id}`);
}

async function reaches(name: Name, state: TargetState): Promise<void> {
  const stateOf = async () => (await activeRun())?.targets.find(({ node }) => node === name)?.state;
  await expect.poll(stateOf).toBe(state);
}

/** The whole text shows in a failure whether the page still takes the deploy as running. */
async function headlineOf(page: Page) {
  const heading = page.locator('h1');
  return {
    problems: await heading.locator('strong').allInnerTexts(),
    text: await heading.innerText(),
    isStale: (await heading.getAttribute('data-stale')) === 'true',
  };
}

/** Expects that both pages and `status` report how the last run has ended. */
async function expectReported(ending: string): Promise<void> {
  for (const page of pages) {
    await expect
      .poll(() => headlineOf(page), { timeout: MAX_RECOVERY_MS })
      .toEqual({
        problems: [expect.stringMatching(`^deploy ${ending}\\.`)],
        text: expect.any(String),
        isStale: false,
      });
    expect(await page.title()).toContain(`deploy ${ending}.`);
    expect(await iconOf(page)).toBe('trouble');
    expect(await page.locator('[data-release] > .symbol').getAttribute('class')).toBe('symbol failed');
  }
  expect((await agents.lb.cli(['status'])).stdout).toContain(`the last run ${ending}`);
}

async function killInScript(name: Name, release: string): Promise<void> {
  mark(`hold-${name}`);
  const running = deploy('lb', release);
  await reaches(name, 'running');
  agents[name].kill('SIGKILL');
  expect(await running).toMatchObject({ code: 1 });
  unmark(`hold-${name}`);
}

describeWithChromium('the web UI after a deploy that has not succeeded', () => {
  beforeAll(async () => {
    browser = await startBrowser();
    await cluster.startAll();
    const open = async (width: number) =>
      (await visit(browser, urls.lb, { viewport: { width, height: 480 } })).page;
    pages = await Promise.all([open(390), open(1280)]);
  });
  afterAll(() => Promise.all([browser.close(), stopAll()]));

  it('lists no current run before the first one', async () => {
    for (const page of pages) {
      await expect.poll(() => page.locator('.releases').textContent()).toContain('no run yetweb1web2');
      expect(await page.locator('.releases').textContent()).not.toMatch(/current run/i);
    }
    expect(await deploy('lb', 'v1')).toMatchObject({ code: 0 });
  });

  it('names the first host if its agent is killed during its script', async () => {
    await killInScript('web1', 'v2');
    await expectReported('failed on web1');
    await cluster.start('web1');
    await cluster.allAlive();
    await expect.poll(async () => (await deploy('lb', 'v1')).code).toBe(0);
  });

  it('names the canary if its check fails during the watch', async () => {
    const running = deploy('lb', 'v3', '1m');
    await reaches('web1', 'succeeded');
    mark('sick-web1');
    expect(await running).toMatchObject({ code: 1 });
    unmark('sick-web1');
    await expectReported('failed on web1');
  });

  it('says that a deploy was cancelled', async () => {
    const running = deploy('lb', 'v4', '1m');
    await reaches('web1', 'succeeded');
    await agents.lb.cli(['job', 'cancel', (await activeRun())?.id ?? '']);
    await running;
    await expectReported('was cancelled');
  });

  it("names the first host if its check fails during the second host's turn", async () => {
    mark('hold-web2');
    const running = deploy('lb', 'v5');
    await reaches('web2', 'running');
    mark('sick-web1');
    unmark('hold-web2');
    expect(await running).toMatchObject({ code: 1 });
    unmark('sick-web1');
    await expectReported('failed on web1');
  });

  it('names the second host if it dies in its turn', async () => {
    await killInScript('web2', 'v6');
    await expectReported('failed on web2');
  });

  it('keeps the warning about old data in view, and shows no host in green', async () => {
    const colourOfLb = (page: Page) =>
      page.evaluate(`getComputedStyle(document.querySelector('[data-member="lb"] .symbol')).fill`);
    const greens = await Promise.all(pages.map(colourOfLb));
    for (const page of pages) await page.evaluate('scrollTo(0, document.body.scrollHeight)');
    expect(await pages[0]?.evaluate('scrollY')).toBeGreaterThan(100);
    await agents.lb.stop();
    for (const page of pages) {
      const warning = page.getByText('This agent has not answered since');
      await expect.poll(() => isUncovered(warning)).toBe(true);
      expect(greens).not.toContain(await colourOfLb(page));
      await page.locator('[data-member="web1"]').click();
      await expect.poll(() => isUncovered(page.locator('#member-title'))).toBe(true);
      expect(await isUncovered(warning)).toBe(true);
      expect(await isUncovered(page.getByLabel('Close'))).toBe(true);
    }
  });
});
