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
import { codeOf } from '../../../system/errors.ts';
import { hasServiceUnit } from '../systemd-unit.ts';
import { DEFAULT_CONFIG_DIR } from './flags.ts';

/** Which agents of this host read a configuration directory, found by their command lines. */

/** A process as `/proc` shows it. */
export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  /** Its command line. */
  readonly words: readonly string[];
  /** Its working directory; `/` where we may not see it. */
  readonly directory: string;
  readonly isUnit: boolean;
}

/**
 * The processes that are agents and were started with this configuration directory. Wrappers with the same words in their
 * command line (`npx`, `sudo`, a shell) do not count. Neither does a child of the agent that does not run its own program yet.
 */
export function agentsAmong(processes: readonly ProcessEntry[], directory: string): readonly ProcessEntry[] {
  const named = processes.filter(({ words, directory: own }) => {
    const run = words.findIndex((word) => word === 'run' || word === 'agent');
    return run >= 1 && readsDirectory(words.slice(run + 1), own, directory);
  });
  const isSame = (a: ProcessEntry, b: ProcessEntry): boolean => a.words.join('\0') === b.words.join('\0');
  const agents = named.filter((one) => !named.some((up) => up.pid === one.parent && isSame(up, one)));
  return agents.filter(({ pid }) => !agents.some(({ parent }) => parent === pid));
}

function readsDirectory(words: readonly string[], from: string, directory: string): boolean {
  return words.some((word, index) => {
    const [flag, value] = /^--?config-(?:dir|file)(?:=(.*))?$/.exec(word) ?? [];
    return flag !== undefined && resolve(from, value ?? words[index + 1] ?? '') === directory;
  });
}

/** All processes of this host except this one. Empty where there is no `/proc`. */
function processesHere(): readonly ProcessEntry[] {
  if (!existsSync('/proc/self/cmdline')) return [];
  return readdirSync('/proc').flatMap((entry) => {
    if (!/^\d+$/.test(entry) || Number(entry) === process.pid) return [];
    const words = textOf(`/proc/${entry}/cmdline`).split('\0');
    // The parent is the second field behind the name, which stands in parentheses and may hold anything.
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
    // It has ended, or we may not look at it.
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

/** Clock ticks of `/proc`, the same on every Linux. */
const TICK_MS = 10;

/** Whether a file changed since a process was started. */
function isNewer(path: string, pid: number): boolean {
  const stat = textOf(`/proc/${pid}/stat`);
  const ticks = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19]);
  const ageMs = Number(textOf('/proc/uptime').split(' ')[0]) * 1_000 - ticks * TICK_MS;
  return existsSync(path) && statSync(path).mtimeMs > Date.now() - ageMs;
}

/** Whether what is there now is read-only for a process alone: it came, or was replaced, after the sandbox was made. */
function isClosedTo(pid: number, path: string): boolean {
  try {
    accessSync(`/proc/${pid}/root${realpathSync(path)}`, constants.W_OK);
    return false;
  } catch (error) {
    return codeOf(error) === 'EROFS';
  }
}

/** What opens the sandbox of the service. */
export interface DropIn {
  readonly path: string;
  /** The file or directory that it lets the agent write. */
  readonly opened: string;
}

/** How to make the agent read a directory again. */
export interface NextStep {
  readonly command: string;
  readonly why: string;
  /** True when an agent runs and has to reload; otherwise the command starts one. */
  readonly isReload: boolean;
}

/** Also for a unit that has a new drop-in. */
const START = 'systemctl daemon-reload && systemctl enable --now reeve';

/** True where the unit of packaging/ is installed, and this is the directory it reads. */
export function isUnits(directory: string): boolean {
  return hasServiceUnit() && directory === DEFAULT_CONFIG_DIR;
}

/** A sandbox is made when its unit starts. */
const RESTART: NextStep = {
  command: 'systemctl daemon-reload && systemctl restart reeve',
  why: 'a sandbox is opened when its unit starts',
  isReload: true,
};

/** The command that makes the agent of `directory` see what is there now. */
export function nextStep(program: string, directory: string, dropIn?: DropIn): NextStep {
  const found = agentsAmong(processesHere(), directory);
  const lacksIt = (pid: number): boolean =>
    dropIn !== undefined && (isNewer(dropIn.path, pid) || isClosedTo(pid, dropIn.opened));
  if (found.some(({ pid, isUnit: under }) => under && lacksIt(pid))) return RESTART;
  if (found.length === 0 && isUnits(directory)) {
    return { command: START, why: 'the service does not run yet', isReload: false };
  }
  const isUnit = found.some(({ isUnit: under }) => under);
  if (found.length === 0) {
    const command = `${program} run -config-dir=${directory}`;
    return { command, why: 'no running agent reads this directory', isReload: false };
  }
  const command = isUnit ? 'systemctl reload reeve' : `kill -HUP ${found.map(({ pid }) => pid).join(' ')}`;
  return {
    command,
    why: 'the agent reads its configuration again and stays in its cluster',
    isReload: true,
  };
}
