/** Records the agents that this checkout has started, so that a new agent joins them and leaves their files alone. */
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { isRunning } from '../lib/lock.ts';
import { ROOT } from '../lib/project.ts';

export const RUN = join(ROOT, '.run');
const RECORD = 'running.json';

export interface RunningAgent {
  readonly pid: number;
  readonly name: string;
  readonly address: string;
  readonly socket: string;
  readonly folder: string;
  readonly startedAt: number;
}

export async function isListening(path: string): Promise<boolean> {
  const socket = connect({ path });
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/** Records an agent until this process exits. */
export function record(folder: string, agent: Omit<RunningAgent, 'folder' | 'startedAt'>): void {
  const path = join(folder, RECORD);
  writeFileSync(path, JSON.stringify({ ...agent, startedAt: Date.now() }));
  process.on('exit', () => rmSync(path, { force: true }));
}

function recordIn(folder: string): RunningAgent[] {
  try {
    return [{ ...JSON.parse(readFileSync(join(folder, RECORD), 'utf8')), folder }];
  } catch {
    return [];
  }
}

/** Returns the oldest agent first. A record can outlive its agent, and PIDs are reused, so the socket is checked too. */
export async function runningAgents(): Promise<RunningAgent[]> {
  const running: RunningAgent[] = [];
  for (const agent of readdirSync(RUN).flatMap((name) => recordIn(join(RUN, name)))) {
    if (isRunning(agent.pid) && (await isListening(agent.socket))) running.push(agent);
  }
  return running.sort((a, b) => a.startedAt - b.startedAt);
}
