import { writeFileSync } from 'node:fs';
import { MAX_LISTED_EVENTS } from '../../../src/handlers/user-events/lost-list.ts';
import { AGENT } from '../../support/agents.ts';
import { type Host, withHosts } from '../changes/hosts.ts';
import { connect, timeUntil } from '../fleet.ts';
import { cleanUp, path } from '../handlers-tools.ts';
import { commandRow, routeRow, runCommand, serversAt } from './agent-rows.ts';
import { commandsCpuMs, cpuMsPerCall, processCpuMs } from './cpu.ts';
import { GrowthTable } from './table.ts';

const COUNTS = [MAX_LISTED_EVENTS / 8, MAX_LISTED_EVENTS];
const MAX_WAIT_MS = 300_000;

/** The handler fails until this file exists. */
const fixOf = (count: number): string => path(`fixed-${count}`);

async function loseEvents(host: Host, count: number): Promise<void> {
  await using client = await connect(host);
  for (let key = 0; key < count; key += 1) await client.event('purge', Buffer.from(`key${key}`), false);
  const isIdle = async (): Promise<boolean> =>
    (await client.call('handlers')).every(({ queued, running }) => queued === 0 && !running);
  await timeUntil(`${count} failed runs`, isIdle, MAX_WAIT_MS, 1_000);
}

async function measureHost(host: Host, count: number, table: GrowthTable): Promise<void> {
  const cpuMs = (): number => processCpuMs(host.pid) + commandsCpuMs();
  const measureOnce = async (title: string, call: () => Promise<void>): Promise<void> => {
    const before = cpuMs();
    await call();
    table.add(title, cpuMs() - before);
  };
  await measureOnce('A handler fails for every event', () => loseEvents(host, count));
  const rows = [
    ...['handlers lost purge', 'handlers', 'health'].map((command) => commandRow(host, command)),
    ...['/v1/health', '/metrics'].map((path) => routeRow(host, path)),
  ];
  for (const row of rows) table.add(row.title, await cpuMsPerCall(row, cpuMs));
  writeFileSync(fixOf(count), '');
  await measureOnce('reeve handlers rerun purge -all', () => runCommand(host, 'handlers rerun purge -all'));
}

export async function measureLostEvents(): Promise<void> {
  const table = new GrowthTable('CPU time (ms), by lost events', COUNTS);
  try {
    for (const count of COUNTS) {
      const handlers = { purge: { run: `test -e ${fixOf(count)}`, events: ['user:purge'] } };
      const configOf = (ip: string): object => ({ ...serversAt(ip), handlers });
      const setup = { size: 40, programs: { reeve: AGENT }, recipes: { hosts: [] }, configOf };
      await withHosts(setup, ([host]) => measureHost(host as Host, count, table));
    }
  } finally {
    cleanUp();
  }
  table.print();
}
