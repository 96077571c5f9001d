// Finds the agents that this host's operator runs, also under a unit of their own, with another user or with flags alone.

import { existsSync, realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isSea } from 'node:sea';
import { tryOr } from '../../base/try-or.ts';
import { agentsAmong, type ProcessEntry, processesHere } from '../../system/programs/local-agents.ts';
import { startedAt } from '../../system/programs/processes.ts';
import { commandIndex, isGenuine, unitOfProcess } from './agent-command-line.ts';

/** systemd searches these directories for a command without a path. */
const UNIT_PATH = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];

/** Returns the agents that read this configuration file or directory. */
export function agentsReading(path: string): readonly ProcessEntry[] {
  return agentsAmong(processesHere(), path).filter((agent) => isOperated(agent, path));
}

/** Returns the agents whose next start runs `program`, and which have been running since before it was installed. */
export function agentsAwaitingUpgrade(program = ownProgram()): readonly ProcessEntry[] {
  const installedAt = tryOr(() => statSync(program).ctimeMs, 0);
  const named = processesHere().filter(
    (entry) => startsProgram(entry, program) && (startedAt(entry.pid) ?? Infinity) < installedAt,
  );
  // A wrapper, such as `sudo`, has the same arguments but other variables.
  const agents = named.filter(({ pid }) => !named.some(({ parent }) => parent === pid));
  return agents.filter((agent) => isOperated(agent, '/'));
}

/** The single executable has its own name in the place of the script. */
function ownProgram(): string {
  return isSea() ? process.execPath : tryOr(() => realpathSync.native(process.argv[1] ?? ''), '');
}

function startsProgram({ words, directory }: ProcessEntry, program: string): boolean {
  const word = words[commandIndex(words) - 1];
  if (word === undefined) return false;
  const directories = word.includes('/') ? [directory] : UNIT_PATH;
  const path = directories.map((each) => resolve(each, word)).find((each) => existsSync(each));
  return path !== undefined && tryOr(() => realpathSync.native(path), '') === program;
}

/** Any user can start a process that looks like an agent, so another user's process counts only if a unit starts it. */
function isOperated(agent: ProcessEntry, path: string): boolean {
  const { pid, parent } = agent;
  return isGenuine(agent, path, () => [pid, parent].includes(unitOfProcess(pid)?.mainPid ?? -1));
}
