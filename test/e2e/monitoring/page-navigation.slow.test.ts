import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import type { MemberRecord } from '../../../src/api/health.ts';
import { describeWithChromium } from '../../support/interop.ts';
import { visit } from '../../support/page/browser.ts';
import { isUncovered, layoutProblems } from '../../support/page/layout.ts';
import { useStage } from '../../support/page/stage.ts';

/** Searching, the focus and the browser's history in the web UI. */

const names = (page: Page): Promise<string[]> => page.locator('.row .name').allTextContents();

describeWithChromium('navigation in the web UI', () => {
  const { browser, standIn } = useStage();

  async function open(url: string, width = 1280): Promise<Page> {
    const { page } = await visit(browser(), url, { viewport: { width, height: 800 } });
    await page.locator('.row, .service').first().waitFor();
    return page;
  }

  it.each([390, 1280])(
    'at %d px, lists all members with a tag that is pressed after a search',
    async (width) => {
      const { url } = await standIn({ count: 3 });
      const page = await open(`${url}#find=fra-web1&status=alive`, width);
      await page.locator('[data-member="fra-web1"]').click();
      await page.locator('.tags').getByText('role=web').click();
      await expect.poll(() => page.locator('.row').count()).toBe(3);
      expect(await isUncovered(page.locator('.row').first())).toBe(true);
    },
  );

  it('keeps the focus on a member that fails in a long list', async () => {
    const { url, cluster, publish } = await standIn({ count: 300 });
    const page = await open(url);
    await page.locator('[data-row="0"]').focus();
    const focusedName = () => page.locator('.row:focus').getAttribute('data-member');
    for (let pages = 0; pages < 4; pages++) {
      const before = await focusedName();
      await page.keyboard.press('PageDown');
      // A row outside the window gets the focus only when it has been rendered.
      await expect.poll(focusedName).not.toBe(before);
    }
    const name = (await focusedName()) ?? '';
    const member = cluster.members.find((each) => each.name === name) as MemberRecord;
    Object.assign(member, { status: 'failed', since: new Date().toISOString() });
    publish({ type: 'failed', node: name });
    await expect.poll(() => isUncovered(page.locator(`.failed[data-member="${name}"]:focus`))).toBe(true);
    await page.keyboard.press('ArrowDown');
    await page.locator('[data-row="1"]:focus').waitFor();
  });

  it('returns to the previous view with one Back after three members were opened and closed', async () => {
    const { url } = await standIn({ count: 12 });
    const page = await open(`${url}#view=services`);
    await page.locator('.views').getByText('Members').click();
    const closers = [
      () => page.keyboard.press('Escape'),
      () => page.getByLabel('Close').click(),
      () => page.locator('[data-row="2"]').click(),
    ];
    for (const [row, close] of closers.entries()) {
      await page.locator(`[data-row="${row}"]`).click();
      await page.locator('.member').waitFor();
      await close();
      await page.locator('.member').waitFor({ state: 'detached' });
    }
    await expect.poll(() => page.url()).toBe(url);
    await page.goBack();
    await page.getByLabel('Find services').waitFor();
  });

  it.each([390, 1280])('at %d px, shows the first matches of a new search', async (width) => {
    const { url } = await standIn({ count: 300 });
    const page = await open(url, width);
    await page.locator('[data-row="0"]').press('End');
    await page.locator('[data-row="299"]:focus').waitFor();
    await page.keyboard.type('/web');
    await expect.poll(() => isUncovered(page.locator('[data-row="0"]'))).toBe(true);
  });

  it('finds a member by ADDRESS:PORT and not by its version, and files a stopped host under Stopped', async () => {
    const { url, cluster } = await standIn({ count: 4 });
    Object.assign(cluster.members[1] as MemberRecord, { status: 'left', expected_back: true });
    Object.assign(cluster.members[2] as MemberRecord, { status: 'left', expected_back: false });
    const page = await open(url);
    for (const [text, found] of [
      ['10.1.0.3:7946', ['fra-db4']],
      ['10.1.0.0:8080', ['fra-web1']],
      ['0.3.0', []],
    ] as const) {
      await page.getByLabel('Find members').fill(text);
      await expect.poll(() => names(page), { message: text }).toEqual(found);
    }
    await page.getByLabel('Find members').fill('');
    for (const [label, name] of [
      ['Stopped 1', 'fra-web2'],
      ['Left 1', 'fra-web3'],
    ] as const) {
      await page.getByRole('button', { name: label, exact: true }).click();
      await expect.poll(() => names(page)).toEqual([name]);
    }
  });

  it('shows tags in full at 1024 px', async () => {
    const { url, cluster } = await standIn({ count: 40 });
    const tags = { role: 'worker', dc: 'frankfurt', version: '2027.01.08' };
    Object.assign(cluster.members[0] as MemberRecord, { address: '192.168.100.200', tags });
    const page = await open(url, 1024);
    const isCut = (cells: { scrollWidth: number; clientWidth: number }[]) =>
      cells.some((cell) => cell.scrollWidth > cell.clientWidth);
    await expect.poll(() => page.locator('.tag-list').evaluateAll(isCut)).toBe(false);
    expect(await layoutProblems(page)).toEqual([]);
  });
});
