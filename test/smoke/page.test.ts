import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import {
  type Daemon,
  nextFreePort,
  onFreePorts,
  startReeve,
  stopAll,
  waitForMember,
} from '../support/agents.ts';
import { describeWithChromium } from '../support/interop.ts';
import { barriers, startBrowser, visit } from '../support/page/browser.ts';
import { removeFolder } from '../support/remove-folder.ts';

afterEach(stopAll);

describeWithChromium('the web UI with real agents', () => {
  it('shows members that failed, left and returned, also after a reload', async () => {
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const [first, second, third] = [await onFreePorts(), await onFreePorts(), await onFreePorts()];
    const httpAddr = `127.0.0.1:${await nextFreePort()}`;
    const start = (name: string, place: typeof first): Promise<Daemon> =>
      startReeve({ name, ...place, args: [`-join=${first.addr}`, '-tag=role=web'] });
    const folder = mkdtempSync(join(tmpdir(), 'reeve-page-'));
    writeFileSync(join(folder, 'token'), 'wall-token-of-the-test', { mode: 0o600 });
    const http = [`-http-addr=${httpAddr}`, `-http-token-file=${join(folder, 'token')}`];
    const one = await startReeve({ name: 'one', ...first, args: http });
    removeFolder(folder);
    const [two, three] = await Promise.all([start('two', second), start('three', third)]);
    const { page, errors: complaints } = await visit(browser, `http://${httpAddr}/`);
    const shows = (name: string, status: string): Promise<void> =>
      page.locator(`[data-member="${name}"].${status}`).waitFor();
    await page.getByLabel('Enter the access token of this agent').fill('wall-token-of-the-test');
    await page.getByRole('button', { name: 'Open' }).click();
    await page.getByText('All 3 members are alive.').waitFor();

    await page.locator('[data-member="two"]').getByText('role=web').waitFor();
    await page.getByRole('button', { name: '5 min', pressed: true }).waitFor();
    await page.getByRole('button', { name: '6 h' }).click();
    await expect
      .poll(async () => (await page.locator('.tick').allTextContents()).join(''))
      .toMatch(/^(\d\d:00){5,6}$/);

    two.kill('SIGKILL');
    await waitForMember(one, 'two', 'failed');
    await shows('two', 'failed');
    await expect.poll(() => page.title()).toContain('two failed.');
    await three.stop();
    await waitForMember(one, 'three', 'left');
    await shows('three', 'left');
    await start('two', second);
    await waitForMember(one, 'two', 'alive');
    await shows('two', 'alive');

    await page.reload();
    await page.locator('[data-member="two"].alive').waitFor();
    const lane = async (name: string): Promise<string[]> => {
      const classes = await page
        .locator(`[data-member="${name}"] .lane i`)
        .evaluateAll((bars) => bars.map((bar) => bar.className.replace(/^(span|mark) /, '')));
      // A refuted suspicion splits an `alive` bar in two.
      return classes.filter(
        (bar, at) => bar !== 'suspect' && !(bar === 'alive' && classes[at - 1] === 'suspect'),
      );
    };
    // The history can arrive after the member list.
    await expect
      .poll(() => lane('two'))
      .toEqual([...['alive', 'failed', 'alive'], ...['joined', 'failed', 'returned']]);
    await expect.poll(() => lane('three')).toEqual(['alive', 'left', 'joined']);

    await page.locator('[data-member="three"]').click();
    await page.getByRole('heading', { name: 'three' }).waitFor();
    await page.locator('.verdict').waitFor();
    expect(await barriers(page)).toEqual([]);
    await page.getByRole('group', { name: 'View' }).getByText('Services').click();
    await page.getByRole('button', { name: 'web 1 of 1 healthy' }).click();
    await page.locator('.instance').filter({ hasText: 'two' }).getByText(second.ip).waitFor();
    // The requests that the web UI sent before the token was entered failed with status 401.
    expect(complaints.filter((text) => !text.includes('status of 401'))).toEqual([]);
  });
});
