import { mkdtempSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { HistoryEntry } from '../../../src/api/history.ts';
import {
  type Daemon,
  nextFreePort,
  onFreePorts,
  startReeve,
  stopAll,
  waitForMember,
} from '../../support/agents.ts';
import { describeWithChromium } from '../../support/interop.ts';
import { barriers, startBrowser, visit } from '../../support/page/browser.ts';
import { removeFolder } from '../../support/remove-folder.ts';

/** The web UI stays open while the agent that serves it, `ui`, is down. The tests share one cluster, and run in order. */

const NAMES = ['ui', 'db', 'web'] as const;
type Name = (typeof NAMES)[number];

/** The page's default time range. */
const RANGE_MS = 5 * 60_000;

const folder = mkdtempSync(join(tmpdir(), 'reeve-page-'));
const places = new Map<Name, Awaited<ReturnType<typeof onFreePorts>>>();
const agents = {} as Record<Name, Daemon>;
let httpAddr: string;
let browser: Browser;
let page: Page;

async function start(name: Name, peer: Name = 'ui'): Promise<void> {
  const args = {
    ui: [`-http-addr=${httpAddr}`, `-http-token-file=${join(folder, 'token')}`],
    db: [`-config-file=${join(folder, 'db.json')}`, `-join=${places.get(peer)?.addr}`],
    web: [`-join=${places.get(peer)?.addr}`],
  }[name];
  const place = places.get(name) ?? (await onFreePorts());
  places.set(name, place);
  agents[name] = await startReeve({ name, ...place, args: [...args, `-state-dir=${join(folder, name)}`] });
}

async function kill(name: Name): Promise<void> {
  agents[name].kill('SIGKILL');
  await agents[name].gone;
}

const cli = async (...args: string[]): Promise<string> => (await agents.ui.cli(args)).stdout;

function get(path: string): Promise<Response> {
  return fetch(`http://${httpAddr}/${path}`, { headers: { authorization: 'Bearer first-token' } });
}

async function history(...filters: string[]): Promise<HistoryEntry[]> {
  const response = await get(`v1/events?${filters.join('&')}`);
  return ((await response.json()) as { events: HistoryEntry[] }).events;
}

/** The bars of a member's lane, with their times in milliseconds since the left edge. */
async function lane(name: Name): Promise<{ state: string; from: number; to: number }[]> {
  const bars = await page
    .locator(`[data-member="${name}"] .span`)
    .evaluateAll((all) => all.map(({ classList, style }) => [classList[1], style.left, style.width]));
  const msOf = (percent: string): number => (Number.parseFloat(percent) * RANGE_MS) / 100;
  return bars.map(([state, left, width]) => ({ state, from: msOf(left), to: msOf(left) + msOf(width) }));
}

async function enterToken(token: string): Promise<void> {
  await page.getByLabel('Enter the access token of this agent').fill(token);
  await page.getByRole('button', { name: 'Open' }).click();
}

const panel = (): Promise<string> => page.locator('.member').innerText();
const notices = (): Promise<string> => page.locator('.notices').innerText();

describeWithChromium('the web UI of an agent that was down', () => {
  beforeAll(async () => {
    writeFileSync(join(folder, 'token'), 'first-token', { mode: 0o600 });
    writeFileSync(join(folder, 'db.json'), JSON.stringify({ services: { postgres: { port: 5432 } } }));
    httpAddr = `127.0.0.1:${await nextFreePort()}`;
    [browser] = await Promise.all([startBrowser(), start('ui')]);
    await Promise.all([start('db'), start('web')]);
    ({ page } = await visit(browser, `http://${httpAddr}/#hours=0.08`));
  });
  afterAll(async () => {
    await Promise.all([browser.close(), stopAll()]);
    removeFolder(folder);
  });

  it('shows the form again, with a message, after a wrong token and after one in curly quotes', async () => {
    await page.locator('input[name="token"]:focus').waitFor();
    await enterToken('wrong');
    await page.getByText('The agent rejected the token.').waitFor();
    await enterToken('“first-token”');
    await page.getByText('such as a curly quote').waitFor();
    expect(await notices()).not.toContain('not responding');
    expect(await barriers(page)).toEqual([]);
    await enterToken('first-token');
    await page.getByText('All 3 members are alive.').waitFor();
  });

  it('explains, in the open panel, a failure that happened during a stop', async () => {
    await agents.web.cli(['maint', 'on', 'earlier']);
    await page.locator('[data-member="web"].maintenance').waitFor();
    await agents.web.cli(['maint', 'off']);
    await page.locator('[data-member="web"]:not(.maintenance)').waitFor();
    await page.locator('[data-member="db"]').click();
    await expect.poll(panel).toMatch(/db has been alive.*postgres/s);

    await agents.ui.stop();
    await kill('db');
    await agents.web.cli(['maint', 'on', 'new disk']);
    await waitForMember(agents.web, 'db', 'failed');
    await start('ui');

    await expect.poll(panel).toMatch(/db failed at .*the agent is not running/s);
    expect(await panel()).not.toContain('has been alive');
  });

  it('shows a service as down whose only host died during the stop', async () => {
    await page.getByText('Service postgres is down.').waitFor();
    expect(await cli('services')).toMatch(/postgres +0\/1 +db: the host has failed/);
    expect(await cli('status')).toMatch(/postgres +0\/1/);
    expect(await (await get('metrics')).text()).toMatch(/\{service="postgres",\w+="failed"\} 1\n/);
    expect(await cli('why', 'postgres')).toContain('0 of 1 instance healthy');
  });

  it('gives no start for a maintenance that began during the stop', async () => {
    await page.locator('[data-member="web"]').click();
    await expect.poll(panel).toContain('In maintenance: new disk');
    expect(await cli('why', 'web')).toContain('In maintenance: new disk');
    expect((await history('node=web', 'type=maint')).at(-1)).toMatchObject({
      unobserved: true,
      text: expect.stringContaining('in maintenance: new disk'),
    });
  });

  it('keeps the outage in the timeline and the history after the member has returned', async () => {
    await start('db');
    await page.locator('[data-member="db"].alive').waitFor();
    const states = async () =>
      (await lane('db')).map(({ state }) => state).filter((state) => state !== 'suspect');
    await expect.poll(async () => (await states()).join()).toMatch(/^(alive,)+failed(,alive)+$/);
    expect(await cli('history', '-node=db')).toMatch(/failed +db +other members saw it fail at .*join +db/s);
  });

  it('shows one outage, and no time of return, for a member that returned during a stop', async () => {
    const outages = async () => (await lane('db')).filter(({ state }) => state === 'failed').length;
    const before = await outages();
    await kill('db');
    await page.locator('[data-member="db"].failed').waitFor();
    await agents.ui.stop();
    await start('db', 'web');
    await start('ui');
    await page.locator('[data-member="db"].alive').waitFor();
    await expect.poll(notices).toBe('');
    expect(await outages()).toBe(before + 1);
    expect(await page.locator('[data-member="db"] .mark.returned').count()).toBe(1);
    await page.locator('[data-member="db"]').click();
    await expect.poll(panel).toContain('was alive again when this agent started');
    expect(await panel()).not.toMatch(/alive\s+since/);
  });

  it('shows the banner within 10 seconds while the agent is frozen, and removes it afterwards', async () => {
    agents.ui.kill('SIGSTOP');
    try {
      await page.getByText('This agent has not answered since').waitFor({ timeout: 10_000 });
    } finally {
      agents.ui.kill('SIGCONT');
    }
    await expect.poll(notices).toBe('');
    for (const name of NAMES) await waitForMember(agents.ui, name, 'alive');
  });

  it('leaves a gap in every lane after a kill, which begins at the last heartbeat', async () => {
    const aliveAt = Date.now() + 1_000;
    await expect.poll(() => statSync(join(folder, 'ui/history.jsonl')).mtimeMs).toBeGreaterThan(aliveAt);
    await kill('ui');
    await sleep(2_000);
    await start('ui');
    const [{ at = '', downSince = '' } = {}] = await history('type=start', 'limit=1');
    expect(Date.parse(downSince)).toBeGreaterThanOrEqual(aliveAt);
    const downMs = Date.parse(at) - Date.parse(downSince);
    for (const name of NAMES) {
      const hasGap = async (): Promise<boolean> =>
        (await lane(name)).some(
          ({ from }, index, bars) => Math.abs(from - (bars[index - 1]?.to ?? from) - downMs) < 50,
        );
      await expect.poll(hasGap, { message: name }).toBe(true);
    }
  });

  it('knows the failed members and their services even if no peer is left', async () => {
    await Promise.all(NAMES.map(kill));
    await start('ui');
    expect(await cli('services')).toMatch(/postgres +0\/1/);
    await expect
      .poll(async () => (await history('node=web', 'type=failed')).at(-1)?.text)
      .toBe('it has not returned since this agent started');
  });

  it('marks its data as stale after the token has been replaced', async () => {
    await page.keyboard.press('Escape');
    await agents.ui.stop();
    writeFileSync(join(folder, 'token'), 'second-token');
    await start('ui');
    await expect
      .poll(notices)
      .toMatch(/denied access since .* The page shows the last data received.*access token/s);
    expect(await page.title()).toContain('Out of date.');
    expect(await page.locator('.node').innerText()).toContain('health is unknown');
    await enterToken('second-token');
    await page.getByText('1 of 3 alive').waitFor();
  });
});
