import type { Route } from 'playwright-core';
import { expect, it } from 'vitest';
import type { MemberRecord } from '../../../src/api/health.ts';
import { describeWithChromium } from '../../support/interop.ts';
import { barriers, visit } from '../../support/page/browser.ts';
import { SUFFIX } from '../../support/page/fake-agent.ts';
import { layoutProblems } from '../../support/page/layout.ts';
import { useStage } from '../../support/page/stage.ts';

/** The web UI in a real browser, with synthetic clusters. test/smoke/page.test.ts uses real agents. */

describeWithChromium('the page', () => {
  const { browser, standIn } = useStage();

  it('lists thousands of members, is searchable by keyboard, and stays small', async () => {
    const { url, cluster, publish: tell } = await standIn({ count: 3000 });
    const {
      page,
      errors: complaints,
      fileBytes,
    } = await visit(browser(), url, {
      colorScheme: 'dark',
      viewport: { width: 1280, height: 720 },
    });
    await page.locator('.row').first().waitFor();
    expect(await page.locator('.row').count()).toBeLessThan(100);
    expect(await barriers(page)).toEqual([]);

    await page.locator('.row').first().focus();
    await page.keyboard.press('End');
    const last = page.locator('[data-row="2999"]');
    await expect.poll(() => last.evaluate((row) => row.matches(':focus'))).toBe(true);
    await page.keyboard.press('/');
    const name = cluster.members[1234]?.name ?? '';
    await page.keyboard.type(`${name} role=${cluster.members[1234]?.tags['role']}`);
    await expect.poll(() => page.locator('.row').count()).toBe(1);
    await page.keyboard.press('Tab');
    await page.locator('.row').focus();
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name }).waitFor();
    await page.keyboard.press('Escape');
    await expect.poll(() => page.locator('.member').count()).toBe(0);
    expect(await page.locator('.row').evaluate((row) => row.matches(':focus'))).toBe(true);

    for (const member of cluster.members.slice(1, 501)) {
      // The web UI reloads the member list shortly after an entry, so the list must agree with the entry.
      Object.assign(member, { status: 'failed' });
      tell({ type: 'failed', node: member.name });
    }
    await page.getByText(/^5\d\d members failed/).waitFor();
    expect(await fileBytes()).toBeLessThan(150_000);
    expect(complaints).toEqual([]);
  });

  it('lists 20 services of 1,000 members, and shows a failure without a reload', async () => {
    const { url, cluster, publish } = await standIn({ count: 1000, extraServices: 18 });
    const { page, errors } = await visit(browser(), url);
    await page.getByText('Service fails').click();
    await page.locator('[data-member="fra-web2"]').getByText('api fails').waitFor();
    await page.getByRole('group', { name: 'Status' }).getByText('All').click();
    await page.getByLabel('Find members').fill('db-primary');
    await page.locator('[data-member="fra-db4"] .duty').getByText('db-primary').waitFor();
    await page.getByLabel('Find members').fill('');
    await page.getByRole('group', { name: 'View' }).getByText('Services').click();
    await page.locator('[data-service="app1"]').click();
    await expect.poll(() => page.locator('.instance').count()).toBe(50);

    cluster.failing.add('fra-web1/app1');
    publish({ type: 'update', node: 'fra-web1', changed: ['reeve.services'] });
    await page.getByText('Services api and app1 are failing on').waitFor();
    expect(await page.locator('.instance', { hasText: '10.1.0.0:' }).textContent()).toMatch(
      /fra-web1.*failing.*10.1.0.0:10000.*blue/,
    );
    expect(page.url()).toContain('#view=services&service=app1');
    expect(errors).toEqual([]);
  });

  it('shows the live progress of a run, the result of each target, and the settings as text', async () => {
    const { url, jobs } = await standIn({ count: 12 });
    const [active, failed] = jobs.runs();
    const { page, errors } = await visit(browser(), url);
    await page.goto(`${url}#view=jobs&run=${active?.id}`);
    const target = (at: number) => page.locator(`[data-target="${active?.targets[at]?.node}"]`);
    await target(2).getByText('checking').waitFor();
    jobs.advance();
    await target(2).getByText('returning').waitFor();
    await page.locator(`[data-run="${failed?.id}"]`).click();
    await target(0).getByText('exit code 2; in maintenance; signed by ops@example.com').waitFor();
    expect(await barriers(page)).toEqual([]);

    await page.getByLabel('Find jobs').fill('no-such-job');
    await page.getByText('No runs match.').getByRole('button', { name: 'Show all 6' }).click();
    await page.getByRole('group', { name: 'View' }).getByText('Settings').click();
    await page.locator('[data-setting="banner"]').getByText('<b>Maintenance</b> on Sunday').waitFor();
    expect(errors).toEqual([]);
  });

  it("shows a member's own problems in its panel, and marks its row", async () => {
    const { url, cluster } = await standIn({ count: 3 });
    const [, affected, other] = cluster.members.map(({ name }) => name);
    Object.assign(cluster, { affected: new Set([affected]) });
    for (const member of cluster.members) Object.assign(member, { status: 'alive' });
    const { page } = await visit(browser(), `${url}#member=${affected}`);
    const problem = page.locator('.member').getByText("the last run of handler 'flush' failed");
    await problem.waitFor();
    expect(await page.locator('.row.has-problems .name').allTextContents()).toEqual([affected]);
    await page.locator(`[data-member="${other}"]`).click();
    await page.getByRole('heading', { name: other }).waitFor();
    expect(await problem.count()).toBe(0);
  });

  it('returns to the list with every Back, and continues from the clicked row with ArrowDown', async () => {
    const { url } = await standIn({ count: 12 });
    const { page } = await visit(browser(), url);
    for (const row of [1, 2, 2]) {
      await page.locator(`[data-row="${row}"]`).click();
      await page.locator('.member').waitFor();
      await page.goBack();
      await page.locator('.member').waitFor({ state: 'detached' });
      expect(page.url()).toBe(url);
    }
    await page.locator('[data-row="5"]').click();
    await page.locator('.member').waitFor();
    await page.keyboard.press('Escape');
    await page.locator('[data-row="5"]:focus').waitFor();
    await page.keyboard.press('ArrowDown');
    expect(await page.locator(':focus').getAttribute('data-row')).toBe('6');
  });

  it('moves from the search field to the matches with Enter and ArrowDown, in every view', async () => {
    const { url } = await standIn({ count: 300 });
    const { page } = await visit(browser(), url);
    await page.locator('[data-row="0"]').press('End');
    for (const [view, rows] of [
      ['Members', '.row'],
      ['Services', '.service'],
      ['Jobs', '.run'],
      ['Settings', '.setting-row'],
    ] as const) {
      await page.getByRole('group', { name: 'View' }).getByText(view).click();
      await page.locator('.views :focus').waitFor();
      const isFocused = (at: number) =>
        page
          .locator(rows)
          .nth(at)
          .evaluate((row) => row.matches(':focus'));
      for (const key of ['Enter', 'ArrowDown']) {
        await page.getByRole('searchbox').fill('r');
        await page.keyboard.press(key);
        await expect.poll(() => isFocused(0), { message: `${view} ${key}` }).toBe(true);
      }
      await page.keyboard.press('ArrowDown');
      await expect.poll(() => isFocused(1), { message: view }).toBe(true);
    }
  });

  it('opens the member that the search names, before a failed member with a longer name', async () => {
    const { url, cluster } = await standIn({ count: 3 });
    Object.assign(cluster.members[1] as MemberRecord, { name: 'web1', status: 'alive' });
    Object.assign(cluster.members[2] as MemberRecord, { name: 'web10', status: 'failed' });
    const { page } = await visit(browser(), url);
    await page.locator('[data-member="web10"][data-row="0"]').waitFor();
    await page.getByLabel('Find members').fill('web1');
    await page.keyboard.press('Enter');
    await page.keyboard.press('Enter');
    expect(await page.locator('#member-title').innerText()).toBe('web1');
  });

  it('applies a tag that the arrow keys have reached only on Enter, and a clicked tag at once', async () => {
    const { url } = await standIn({ count: 12 });
    const { page } = await visit(browser(), url);
    const menu = page.getByLabel('Add a tag to the search');
    const search = page.getByLabel('Find members');
    const second = (await menu.locator('optgroup option').nth(1).getAttribute('value')) ?? '';
    await search.focus();
    for (const key of ['Tab', 'ArrowDown', 'ArrowDown']) await page.keyboard.press(key);
    expect([await menu.inputValue(), await search.inputValue()]).toEqual([second, '']);
    await page.keyboard.press('Enter');
    expect([await menu.inputValue(), (await search.inputValue()).replaceAll('"', '')]).toEqual(['', second]);

    await search.fill('');
    for (const key of ['Tab', 'ArrowDown', 'Escape', 'Tab']) await page.keyboard.press(key);
    expect(await search.inputValue()).toBe('');
    await menu.selectOption('role=web');
    expect(await search.inputValue()).toBe('role=web');
  });

  it.each([
    [1440, '.views', 'Jobs'],
    [390, '.tabs', 'Jobs'],
    [390, '.tabs', 'Events'],
  ])('at %d px, returns to the members and their search with Back from %s %s', async (width, bar, tab) => {
    const { url } = await standIn({ count: 12 });
    const { page } = await visit(browser(), url, { viewport: { width, height: 900 } });
    await page.getByLabel('Find members').fill('role=web');
    await page.locator(bar).getByText(tab).click();
    await page.getByLabel('Find members').waitFor({ state: 'hidden' });
    await page.goBack();
    await page.getByLabel('Find members').waitFor();
    expect(await page.getByLabel('Find members').inputValue()).toBe('role=web');
  });

  it('does not carry a search over to another list', async () => {
    const { url } = await standIn({ count: 12 });
    const { page } = await visit(browser(), `${url}#find=role%3Dweb`);
    await page.getByRole('group', { name: 'View' }).getByText('Jobs').click();
    await page.locator('.run').first().waitFor();
    expect(await page.getByLabel('Find jobs').inputValue()).toBe('');
  });

  it('shows addresses in full at 1024 px', async () => {
    const { url, cluster } = await standIn({ count: 12 });
    Object.assign(cluster.members[0] as MemberRecord, { address: '192.168.100.200' });
    const { page } = await visit(browser(), url, { viewport: { width: 1024, height: 768 } });
    const address = page.locator('.row .address', { hasText: '192.168.100.200' });
    await address.waitFor();
    expect(await address.evaluate((cell) => cell.scrollWidth <= cell.clientWidth)).toBe(true);
    expect(await layoutProblems(page)).toEqual([]);
  });

  it.each(['events?type=*', 'cluster-health'])(
    'keeps the banner after an outage until %s is loaded',
    async (path) => {
      const gone = await standIn({ count: 3 });
      const { page } = await visit(browser(), gone.url);
      await page.locator('.row').first().waitFor();
      await gone.close();
      const banner = page.getByText(/^This agent has not answered since/);
      await banner.waitFor();
      const held: Route[] = [];
      await page.route(`**/v1/${path}`, (route) => void held.push(route));
      await standIn({ count: 5, port: Number(new URL(gone.url).port) });
      await page.getByText('4 of 5 alive.').waitFor();
      await expect.poll(() => held.length).toBeGreaterThan(0);
      expect(await banner.count()).toBe(1);
      await page.unrouteAll();
      for (const route of held) await route.continue().catch(() => undefined);
      await banner.waitFor({ state: 'detached' });
    },
  );

  it("truncates one long name instead of every row's tags", async () => {
    const { url, cluster } = await standIn({ count: 5 });
    for (const member of cluster.members) Object.assign(member, { tags: { role: 'web', dc: 'fra' } });
    Object.assign(cluster.members[1] as MemberRecord, { name: `web${SUFFIX}${SUFFIX}` });
    const { page } = await visit(browser(), url, { viewport: { width: 1280, height: 720 } });
    await page.locator('.row').first().waitFor();
    const clipped = `[...document.querySelectorAll('.row :is(.name, .tag-list)')]
      .filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.textContent)`;
    await expect.poll(() => page.evaluate(clipped)).toEqual([cluster.members[1]?.name]);
  });

  it('lists failed handlers and files first', async () => {
    const { url, cluster } = await standIn({ count: 12 });
    for (const { last } of [cluster.renderers[1], cluster.handlers[0]]) Object.assign(last, { ok: false });
    const { page } = await visit(browser(), url);
    await expect
      .poll(() => page.locator('.files li b').allTextContents())
      .toEqual(['/etc/haproxy/haproxy.cfg', 'deploy', '/etc/hosts']);
  });

  it('warns if the services cannot be loaded', async () => {
    const { url, publish } = await standIn({ count: 1 });
    const { page } = await visit(browser(), url);
    await page.locator('.row').waitFor();
    await page.route('**/v1/services', (route) => route.fulfill({ status: 500 }));
    publish({ type: 'update', node: 'fra-web1', changed: ['reeve.services'] });
    await page.getByText('Cannot load the services').waitFor();
    await expect.poll(() => page.title()).toContain('Out of date.');
  });

  it('escapes bidirectional control characters', async () => {
    const evil = 'web\u202e1';
    const { url, cluster, publish: tell } = await standIn({ count: 3 });
    const { page, errors: complaints } = await visit(browser(), url);
    (cluster.members as MemberRecord[]).push({ ...(cluster.members[0] as MemberRecord), name: evil });
    tell({ type: 'join', node: evil });
    await page.getByRole('button', { name: 'web\\u202e1' }).first().click();
    await page.getByText('web\\u202e1 is alive.').waitFor();
    expect(await page.locator('body').innerText()).not.toContain(evil);
    expect(complaints).toEqual([]);
  });

  it('shows first that its node is isolated, also on a phone', async () => {
    const { url } = await standIn({ count: 40, isCutOff: true });
    const { page, errors: complaints } = await visit(browser(), url, {
      viewport: { width: 390, height: 844 },
    });
    await page.locator('.row').first().waitFor();
    expect(await page.locator('#page').innerText()).toMatch(
      /^This node hears nobody; the list is of \d\d:\d\d\./,
    );
    expect(await barriers(page)).toEqual([]);
    for (const [part, title] of [
      ['Services', 'Services'],
      ['Jobs', 'Jobs'],
      ['Settings', 'Settings'],
      ['Map', '4 sites'],
      ['Events', 'Events'],
      ['Node', 'This node'],
    ] as const) {
      await page.getByRole('navigation').getByText(part).click();
      await page.getByRole('heading', { name: title, exact: true }).waitFor();
    }
    await page.getByText('half of the members are gone at once').waitFor();
    expect(complaints).toEqual([]);
  });

  it.each([1440, 390])('fits long names into every view at %d px', async (width) => {
    const { url, jobs } = await standIn({ count: 40, hasLongNames: true });
    const { page } = await visit(browser(), url, { viewport: { width, height: 900 } });
    for (const [hash, content] of [
      ['find=role%3Ddb', '.duty'],
      [`view=services&service=api${SUFFIX}`, '.instance .chip'],
      [`view=jobs&run=${jobs.runs()[1]?.id}`, '.target'],
      ['view=settings', '.setting-row'],
      [`member=fra-db4${SUFFIX}`, '.verdict'],
    ] as const) {
      await page.goto(`${url}#${hash}`);
      await page.locator(content).first().waitFor();
      await expect.poll(() => layoutProblems(page), { message: hash }).toEqual([]);
    }
  });

  it('shows names, duties and addresses in full at 1440 px, and stripes only the rows, in gray', async () => {
    const { url, cluster } = await standIn({ count: 3 });
    Object.assign(cluster.members[0] as MemberRecord, {
      address: '192.168.100.200',
      tags: { duties: 'db-primary,nightly-backup', 'duty.db-primary': '4', 'duty.nightly-backup': '2' },
    });
    const { page } = await visit(browser(), url, { viewport: { width: 1440, height: 900 } });
    await page.locator('.duty').first().waitFor();
    const clipped = `[...document.querySelectorAll('.row :is(.name, .duty, .address)')]
      .filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.textContent)`;
    await expect.poll(() => page.evaluate(clipped)).toEqual([]);
    const left = async (selector: string) => (await page.locator(selector).first().boundingBox())?.x;
    expect(await left('.headings :text("Tags")')).toBe(await left('.tag-list'));
    const background = (selector: string): Promise<string> =>
      page.evaluate(`getComputedStyle(document.querySelector('${selector}')).backgroundImage`);
    expect(await background('.rows')).toBe('none');
    expect(await background('.rows ul')).toMatch(/oklch\([\d.]+ 0 0\)/);
  });

  it("uses the agent's clock for all times, even if the browser's clock differs", async () => {
    const { url } = await standIn({ count: 3, aheadMs: 7_200_000 });
    const { page } = await visit(browser(), url);
    await page.locator('.row').first().waitFor();
    const shown = page.locator('.clock');
    const ahead = async () => Date.parse((await shown.getAttribute('datetime')) ?? '') - Date.now();
    await expect.poll(async () => Math.abs((await ahead()) - 7_200_000)).toBeLessThan(60_000);
  });

  it('reports a lost connection to the agent, and resumes when the agent is back', async () => {
    const gone = await standIn({ count: 3 });
    const { page } = await visit(browser(), gone.url);
    await page.locator('.row').first().waitFor();
    await gone.close();
    await page.getByText(/^This agent has not answered since/).waitFor();
    await standIn({ count: 5, port: Number(new URL(gone.url).port) });
    await page.getByText('4 of 5 alive.').waitFor();
    await expect.poll(() => page.locator('.notices').innerText()).toBe('');
  });
});
