// Inspects the command lines of local processes to find the agents that read a given configuration directory.

import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { resolve } from 'node:path';
import { shellWord } from '../../base/text.ts';
import { codeOf } from '../errors.ts';
import { APPLY_DROP_INS, pendingDropIns } from '../systemd/drop-ins.ts';
import { DEFAULT_CONFIG_DIR, hasServiceUnit } from '../systemd/installed-unit.ts';
import { readServiceRecord } from '../systemd/service-record.ts';
import { startedAt } from './processes.ts';

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly words: readonly string[];
  /** The working directory of the process, or `/` if the directory cannot be determined. */
  readonly directory: string;
  readonly isUnit: boolean;
}

/**
 * Selects the agents that were started with this configuration directory. Two kinds of process have the same arguments
 * but are excluded. The first kind is a wrapper, such as `npx`, `sudo` or a shell. The second kind is a child that an
 * agent has forked and that has not yet called exec.
 */
export function agentsAmong(processes: readonly ProcessEntry[], directory: string): readonly ProcessEntry[] {
  const named = processes.filter(({ words, directory: own }) => {
    const run = words.findIndex((word) => word === 'run' || word === 'agent');
    return run >= 1 && readsDirectory(words.slice(run + 1), own, directory);
  });
  const isSame = (a: ProcessEntry, b: ProcessEntry): boolean => a.words.join('\0') === b.words.join('\0');
  const agents = named.filter(
    (candidate) => !named.some((up) => up.pid === candidate.parent && isSame(up, candidate)),
  );
  return agents.filter(({ pid }) => !agents.some(({ parent }) => parent === pid));
}

function readsDirectory(words: readonly string[], from: string, directory: string): boolean {
  return words.some((word, index) => {
    const [flag, value] = /^--?config-(?:dir|file)(?:=(.*))?$/.exec(word) ?? [];
    return flag !== undefined && resolve(from, value ?? words[index + 1] ?? '') === directory;
  });
}

/** Lists all processes on this host except the current process. Returns an empty list if there is no `/proc`. */
export function processesHere(): readonly ProcessEntry[] {
  if (!existsSync('/proc/self/cmdline')) return [];
  return readdirSync('/proc').flatMap((entry) => {
    if (!/^\d+$/.test(entry) || Number(entry) === process.pid) return [];
    const words = textOf(`/proc/${entry}/cmdline`).split('\0');
    // The parent PID is the second field after the process name. The name is in parentheses and may contain any
    // character.
    const stat = textOf(`/proc/${entry}/stat`);
    const parent = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]);
    const isUnit = textOf(`/proc/${entry}/cgroup`).includes('/reeve.service');
    return [{ pid: Number(entry), parent, words, directory: workingDirectory(entry), isUnit }];
  });
}

function workingDirectory(pid: string): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    // The process has exited, or permission is denied.
    return '/';
  }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** True if the service, whose agent is process `pid`, was started before the drop-in was written or removed. */
function isPending(path: string, pid: number): boolean {
  const inEffect = readServiceRecord()?.dropIns;
  if (inEffect !== undefined)
    return existsSync(path) ? pendingDropIns(inEffect).includes(path) : path in inEffect;
  return existsSync(path) && statSync(path).mtimeMs > (startedAt(pid) ?? 0);
}

/**
 * True if `path` is read-only inside the sandbox of process `pid`. A path is read-only there if it was
 * created or replaced after systemd set up the sandbox.
 */
function isClosedTo(pid: number, path: string): boolean {
  try {
    accessSync(`/proc/${pid}/root${realpathSync(path)}`, constants.W_OK);
    return false;
  } catch (error) {
    return codeOf(error) === 'EROFS';
  }
}

/** The command that makes an agent load the changes in its configuration directory. */
export interface NextStep {
  /** Absent if the agent runs outside the systemd service. */
  readonly service?: 'start' | 'restart' | 'reload';
  readonly command: string;
  readonly why: string;
  /** True if the command reloads or restarts a running agent; false if the command starts a new agent. */
  readonly isReload: boolean;
  /** The running agents that read the directory. */
  readonly pids?: readonly number[];
}

/**
 * The command that starts the service. The command includes `daemon-reload`, because the unit may have a new
 * drop-in.
 */
const START = 'systemctl daemon-reload && systemctl enable --now reeve';

/** True if the packaged systemd unit is installed and reads this directory. */
export function isServiceConfigDir(directory: string): boolean {
  return hasServiceUnit() && directory === DEFAULT_CONFIG_DIR;
}

/** Restarts the service. A reload cannot change the sandbox, which systemd sets up only when the unit starts. */
const RESTART: NextStep = {
  service: 'restart',
  command: APPLY_DROP_INS,
  why: 'changes to systemd drop-ins need a restart of the service; the host stays in the cluster',
  isReload: true,
};

/** Returns the command that makes the agent of `directory` apply the current configuration. */
export function nextStep(
  program: string,
  directory: string,
  dropIn?: { readonly path: string; readonly opened?: string | undefined },
): NextStep {
  const found = agentsAmong(processesHere(), directory);
  const lacksIt = (pid: number): boolean =>
    dropIn !== undefined &&
    (isPending(dropIn.path, pid) || (dropIn.opened !== undefined && isClosedTo(pid, dropIn.opened)));
  if (found.some(({ pid, isUnit: under }) => under && lacksIt(pid))) return RESTART;
  if (found.length === 0 && isServiceConfigDir(directory)) {
    return { service: 'start', command: START, why: 'the service is not running yet', isReload: false };
  }
  const isUnit = found.some(({ isUnit: under }) => under);
  if (found.length === 0) {
    const command = `${program} run -config-dir=${shellWord(directory)}`;
    return { command, why: 'no running agent reads this directory', isReload: false };
  }
  const command = isUnit ? 'systemctl reload reeve' : `kill -HUP ${found.map(({ pid }) => pid).join(' ')}`;
  return {
    ...(isUnit && { service: 'reload' }),
    command,
    why: 'the agent reloads its configuration without leaving the cluster',
    isReload: true,
    pids: found.map(({ pid }) => pid),
  };
}
