import { median, sleep, startAgent, statuses, stopAll, timeUntil, usage } from '../fleet.ts';

/**
 * `npm run bench -- http`: what the HTTP server costs an idle agent. Five agents form a cluster; two of them have it, and one of
 * these is scraped every 15 seconds, as Prometheus does by default.
 */

const SECONDS = 180;
const SCRAPE_MS = 15_000;
const SAMPLES = 12;

const ROLES = [
  ['without HTTP', false],
  ['without HTTP, again', false],
  ['with HTTP, never asked', true],
  ['with HTTP, scraped', true],
  ['with HTTP, scraped and a page open', true],
] as const;

try {
  const agents = ROLES.map(([role, hasHttp], index) => {
    const ip = `127.116.0.${index + 1}`;
    const http = hasHttp ? [`-http-addr=${ip}:7470`] : [];
    const flags = ['-retry-join=127.116.0.1', '-retry-interval=1s', ...http];
    return { role, ip, agent: startAgent('reeve', `n${index}`, ip, flags) };
  });
  const [first] = agents;
  if (first === undefined) throw new Error('nobody was started');
  await timeUntil('all are there', async () => (await statuses(first.agent)).size === ROLES.length, 30_000);
  const scraped = agents.slice(-2);
  const open = new AbortController();
  const page = await fetch(`http://${scraped[1]?.ip}:7470/v1/events`, {
    headers: { accept: 'text/event-stream' },
    signal: open.signal,
  });
  void page.text().catch(() => undefined);
  const scrape = async (): Promise<void> => {
    for (const { ip } of scraped) {
      const headers = { accept: 'application/openmetrics-text' };
      await (await fetch(`http://${ip}:7470/metrics`, { headers })).text();
    }
  };
  await scrape();
  // What a start costs is over by then.
  await sleep(20_000);
  const before = agents.map(({ agent }) => usage(agent.pid).cpuSeconds);
  const memory: number[][] = agents.map(() => []);
  const timer = setInterval(() => void scrape(), SCRAPE_MS);
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    await sleep((SECONDS * 1_000) / SAMPLES);
    for (const [index, { agent }] of agents.entries()) memory[index]?.push(usage(agent.pid).residentMiB);
  }
  clearInterval(timer);
  open.abort();
  process.stdout.write(
    `${SECONDS} seconds, ${ROLES.length} members, a scrape every ${SCRAPE_MS / 1_000} s\n`,
  );
  for (const [index, { role, agent }] of agents.entries()) {
    const cpu = usage(agent.pid).cpuSeconds - (before[index] ?? 0);
    const share = ((100 * cpu) / SECONDS).toFixed(3);
    process.stdout.write(
      `${role.padEnd(36)} ${share} % of a core, ${median(memory[index] ?? []).toFixed(1)} MiB\n`,
    );
  }
} finally {
  await stopAll();
}
