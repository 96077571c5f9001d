import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { startBrowser } from './browser.ts';
import { type FakeAgent, startFakeAgent } from './fake-agent.ts';

/** Gives a suite one browser, and closes the pages and the synthetic agents of each test. */
export function useStage(): { browser(): Browser; standIn: typeof startFakeAgent } {
  let browser: Browser;
  const agents: FakeAgent[] = [];
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser.close());
  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()));
    await Promise.all(agents.splice(0).map((agent) => agent.close()));
  });
  return {
    browser: () => browser,
    standIn: async (options) => {
      const agent = await startFakeAgent(options);
      agents.push(agent);
      return agent;
    },
  };
}
