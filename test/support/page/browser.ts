import axe, { type AxeResults } from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Page, type Request } from 'playwright-core';
import { CHROMIUM_BIN } from '../interop.ts';

/** Disables browser features that contact the vendor's servers, which tests must not do. */
const QUIET = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--disable-gpu',
];

export function startBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM_BIN ?? 'chromium', args: QUIET });
}

/** A page that is open in the browser. */
export interface Visit {
  readonly page: Page;
  /** The errors that the browser reported, and every request to another origin. */
  readonly errors: readonly string[];
  /** The number of bytes transferred for the web UI's own files. */
  fileBytes(): Promise<number>;
}

export async function visit(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Visit> {
  const page = await browser.newPage({ viewport: { width: 1600, height: 1000 }, ...options });
  const errors: string[] = [];
  const files: Request[] = [];
  page.on('console', (message) => {
    // Browsers also log informational messages.
    if (/^(?:error|warning)$/.test(message.type())) errors.push(`${message.type()}: ${message.text()}`);
  });
  page.on('pageerror', (error) => errors.push(`error: ${error.stack}`));
  page.on('request', (request) => {
    if (!request.url().startsWith(url)) errors.push(`left the host: ${request.url()}`);
  });
  page.on('requestfinished', (request) => {
    if (request.url().includes('/v1/')) return;
    files.push(request);
  });
  await page.goto(url);
  const fileBytes = async (): Promise<number> =>
    (await Promise.all(files.map((file) => file.sizes()))).reduce(
      (sum, { responseBodySize }) => sum + responseBodySize,
      0,
    );
  return { page, errors, fileBytes };
}

/** Returns the accessibility violations that axe-core finds in the current view. */
export async function barriers(page: Page): Promise<string[]> {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<AxeResults>('axe.run()');
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
  );
}

/** Returns the name of the tab's icon: `well`, `trouble` or `unknown`. */
export async function iconOf(page: Page): Promise<string | undefined> {
  return (await page.locator('link[rel="icon"]').getAttribute('href'))?.match(/^assets\/(\w+)-/)?.[1];
}
