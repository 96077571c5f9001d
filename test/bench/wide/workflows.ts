import { setMaxListeners } from 'node:events';
import { MAX_FORGOTTEN_NAMES } from '../../../src/serf/events/forgotten.ts';
import { admitCommand } from '../../../src/setup/admission/command-line.ts';
import { awaitGrant } from '../../../src/setup/admission/listener.ts';
import { AGENT } from '../../support/agents.ts';
import { type Host, withHosts } from '../changes/hosts.ts';
import type { Crowd } from '../fake-members.ts';
import { connect } from '../fleet.ts';
import { commandRow, runCommand, SURVEY_PAUSE_MS, serversAt } from './agent-rows.ts';
import { commandsCpuMs, cpuMsPerCall, processCpuMs, type Row } from './cpu.ts';
import { DEPLOY, deployMembers } from './deploy-members.ts';
import { type InterfaceOptions, untilQuiet } from './interfaces.ts';
import { KEY_TEXT } from './members.ts';
import { GrowthTable } from './table.ts';

/** Admissions, deploys and gaps, which need more from the other hosts than one answer. */

const NEW_HOSTS = 20;
const HANDLERS = { purge: { run: 'true', events: ['user'] } };
const EVENT_NAMES = Array.from({ length: MAX_FORGOTTEN_NAMES }, (_, index) => `purge-${index}`);
/** The agent saves its gaps within this time. */
const SAVE_PAUSE_MS = 500;

/** Resolves with the line that `join` would print. The host reports success as soon as it has the key. */
function waitingHost(index: number, signal: AbortSignal): Promise<string> {
  const ip = `127.0.2.${index + 1}`;
  return new Promise((resolve, reject) => {
    awaitGrant({
      bind: { ip, port: 0 },
      name: `new-${index}`,
      signal,
      listening: (code, port) => resolve(admitCommand('reeve', { address: `${ip}:${port}`, code }, false)),
      objection: async () => undefined,
    }).then((grant) => grant?.report(), reject);
  });
}

async function admitHosts(host: Host): Promise<void> {
  const ended = new AbortController();
  setMaxListeners(NEW_HOSTS, ended.signal);
  try {
    const lines = Array.from({ length: NEW_HOSTS }, (_, index) => waitingHost(index, ended.signal));
    await runCommand(host, 'admit -', (await Promise.all(lines)).join('\n'));
  } finally {
    ended.abort();
  }
}

function rowsOf(host: Host, crowd: Crowd): readonly Row[] {
  let release = 0;
  const deploy = () => runCommand(host, `job run -batch=25% -watch-time=2s ${DEPLOY} v${++release}`);
  return [
    { title: `reeve admit, ${NEW_HOSTS} hosts`, calls: 2, call: () => admitHosts(host) },
    { title: 'reeve job run, watched, with catch_up', calls: 1, call: deploy },
    {
      ...commandRow(host, 'status'),
      title: 'reeve status, with a release',
      calls: 2,
      pauseMs: SURVEY_PAUSE_MS,
    },
    {
      title: `A state sync with gaps of ${EVENT_NAMES.length} names`,
      calls: 3,
      pauseMs: SAVE_PAUSE_MS,
      call: () => crowd.forget(host, EVENT_NAMES),
    },
    { ...commandRow(host, 'handlers lost purge'), title: 'reeve handlers lost, with those gaps' },
  ];
}

async function measureHost(host: Host, crowd: Crowd, only: RegExp, table: GrowthTable): Promise<void> {
  await untilQuiet(host);
  const rows = rowsOf(host, crowd).filter(({ title }) => only.test(title));
  for (const row of rows)
    table.add(row.title, await cpuMsPerCall(row, () => processCpuMs(host.pid) + commandsCpuMs()));
  if (!rows.some(({ title }) => title.includes('state sync'))) return;
  await using client = await connect(host);
  const { forgotten = [] } = await client.call('handler-lost', { name: 'purge' });
  if (forgotten.length < EVENT_NAMES.length) throw new Error(`The agent lists only ${forgotten.length} gaps`);
}

export async function measureWorkflows({ sizes, only }: InterfaceOptions): Promise<void> {
  const table = new GrowthTable('CPU time (ms), by members', sizes);
  const configOf = (ip: string): object => ({ ...serversAt(ip), encrypt_key: KEY_TEXT, handlers: HANDLERS });
  for (const size of sizes) {
    const setup = {
      size,
      programs: { reeve: AGENT },
      recipes: { hosts: [] },
      configOf,
      members: deployMembers(),
    };
    await withHosts(setup, ([host], crowd) => measureHost(host as Host, crowd, only, table));
  }
  table.print();
}
