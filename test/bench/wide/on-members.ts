import type { RunRecord } from '../../../src/api/handlers.ts';
import type { InventoryEntry } from '../../../src/api/inventory.ts';
import { AGENT } from '../../support/agents.ts';
import { type Host, withHosts } from '../changes/hosts.ts';
import type { ReeveMembers } from '../fake-members.ts';
import { sleep } from '../fleet.ts';
import { runCommand, SURVEY_PAUSE_MS } from './agent-rows.ts';
import { commandsCpuMs, processCpuMs } from './cpu.ts';
import { type InterfaceOptions, untilQuiet } from './interfaces.ts';
import { json, KEY_TEXT, SERVING_MEMBERS } from './members.ts';
import { GrowthTable } from './table.ts';

/** The commands that ask every member, compared with `health -all`. */

const COMMANDS = ['health -all', 'diff', 'handlers log purge -tag role=web'];
const CALLS = 3;
const ENTRIES = 10;
const RUNS = 10;
const STARTED_AT = Date.now();

/** Each member has its own times, as real hosts do. */
function inventoryOf(serial: number): InventoryEntry[] {
  return Array.from({ length: ENTRIES }, (_, at) => ({
    kind: 'handler',
    name: `handler${at}`,
    fields: { run: 'hidden', events: '3fa0', timeout: '91c2' },
    files: { script: { sum: '07de', changed: Math.floor(STARTED_AT / 1_000) - serial } },
  }));
}

function runsOf(serial: number): RunRecord[] {
  return Array.from({ length: RUNS }, (_, at) => ({
    id: serial + RUNS - at,
    handler: 'purge',
    cause: 'event',
    event: 'user-event: purge',
    attempt: 1,
    started: new Date(STARTED_AT - serial - 60_000 * at).toISOString(),
    state: 'ok',
    duration_ms: serial % 100,
    exit: 'exit status 0',
  }));
}

function answeringMembers(): ReeveMembers {
  let serial = 0;
  const operation = (request: Buffer): Buffer => {
    const isDiff = JSON.parse(String(request)).operation === 'inventory';
    return json({ reply: (isDiff ? inventoryOf : runsOf)(++serial) });
  };
  return { ...SERVING_MEMBERS, topics: { ...SERVING_MEMBERS.topics, operation } };
}

/** Returns the mean times of a command. The first call, which compiles the code, is not counted. */
async function measure(host: Host, command: string): Promise<{ cpuMs: number; wallMs: number }> {
  const usedMs = (): number => processCpuMs(host.pid) + commandsCpuMs();
  const mean = { cpuMs: 0, wallMs: 0 };
  await runCommand(host, command);
  for (let call = 0; call < CALLS; call += 1) {
    await sleep(SURVEY_PAUSE_MS);
    const before = { cpuMs: usedMs(), wallMs: performance.now() };
    await runCommand(host, command);
    mean.cpuMs += (usedMs() - before.cpuMs) / CALLS;
    mean.wallMs += (performance.now() - before.wallMs) / CALLS;
  }
  return mean;
}

export async function measureOnMembers({ sizes }: InterfaceOptions): Promise<void> {
  const cpu = new GrowthTable('CPU time (ms), by members', sizes);
  const wall = new GrowthTable('Duration (ms), by members', sizes);
  for (const size of sizes) {
    const configOf = (): object => ({ encrypt_key: KEY_TEXT });
    const setup = {
      size,
      programs: { reeve: AGENT },
      recipes: { hosts: [] },
      configOf,
      members: answeringMembers(),
    };
    await withHosts(setup, async ([host]) => {
      await untilQuiet(host as Host);
      for (const command of COMMANDS) {
        const { cpuMs, wallMs } = await measure(host as Host, command);
        cpu.add(`reeve ${command}`, cpuMs);
        wall.add(`reeve ${command}`, wallMs);
      }
    });
  }
  cpu.print();
  wall.print();
}
