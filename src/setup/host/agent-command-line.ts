// Finds out how the agent of a configuration directory is started. Its flags and environment can also hold a key.

import { spawnSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isSameFile } from '../../system/files/files.ts';
import {
  agentsAmong,
  isServiceConfigDir,
  type ProcessEntry,
  processesHere,
} from '../../system/programs/local-agents.ts';
import type { Environment } from '../../system/programs/run-program.ts';
import { hasServiceUnit } from '../../system/systemd/installed-unit.ts';
import { SERVICE_UNIT } from '../../system/systemd/systemctl.ts';
import type { GivenFlag, SetupContext } from '../context.ts';

const MAX_SHOW_MS = 5_000;
/** `cluster.service` in `0::/system.slice/cluster.service`. An instance of a template is one slice deeper. */
const SYSTEM_SERVICE = /:\/system\.slice\/(?:[^/\n]+\.slice\/)?(\w[^/\n]*\.service)$/m;

export interface Launch {
  /** True if reeve.service runs the agent. */
  readonly isService: boolean;
  /** The unit's `User=`; empty for root. */
  readonly user: string;
  /** Undefined if the agent is not running. */
  readonly pid: number | undefined;
  readonly flags: readonly GivenFlag[];
  /** True if the agent got its key from `-encrypt`, and has since erased the value from its command line. */
  readonly hasHiddenKey: boolean;
  readonly env: Environment;
  readonly workingDirectory: string;
}

export function agentProcessOf(directory: string): ProcessEntry | undefined {
  return agentsAmong(processesHere(), directory).find((agent) => isGenuine(agent, directory));
}

export async function launchOf(directory: string, context: SetupContext): Promise<Launch> {
  const agent = agentProcessOf(directory);
  const unit = agent?.isUnit === false ? undefined : unitOf(directory);
  const service = { isService: unit !== undefined, user: unit?.user ?? '' };
  if (agent === undefined) {
    const flags = await flagsOf(unit?.words ?? ['reeve', 'run', `-config-dir=${directory}`], '/', context);
    const env = unit?.env ?? context.env;
    return { ...service, pid: undefined, flags, hasHiddenKey: false, env, workingDirectory: '/' };
  }
  const started = await startOf(agent, context);
  const env = { ...unit?.env, ...started.env };
  return { ...service, ...started, pid: agent.pid, env, workingDirectory: agent.directory };
}

/** Returns the flags and variables of a running agent. The variables of another user's process cannot be read. */
export async function startOf(
  { pid, words, directory }: ProcessEntry,
  context: SetupContext,
): Promise<Pick<Launch, 'flags' | 'hasHiddenKey' | 'env'>> {
  const flags = await flagsOf(words, directory, context);
  return {
    flags: flags.filter(({ name }) => name !== 'encrypt'),
    hasHiddenKey: flags.some(({ name, value }) => name === 'encrypt' && value !== ''),
    env: variables(textOf(`/proc/${pid}/environ`).split('\0')),
  };
}

/** Returns the position of `run` or `agent` in a command line, or -1. The program itself can have the name `agent`. */
export function commandIndex(words: readonly string[]): number {
  return words.findIndex((word, index) => index > 0 && (word === 'run' || word === 'agent'));
}

/** Excludes agents in containers, where the path names another directory, and processes of unrelated users. */
export function isGenuine(
  { pid, isUnit }: ProcessEntry,
  directory: string,
  isVouchedFor = () => false,
): boolean {
  try {
    const own = statSync(directory);
    const isTrusted = isUnit || [0, own.uid, process.getuid?.()].includes(statSync(`/proc/${pid}`).uid);
    return (isTrusted || isVouchedFor()) && isSameFile(own, statSync(`/proc/${pid}/root${directory}`));
  } catch {
    return false;
  }
}

async function flagsOf(words: readonly string[], from: string, context: SetupContext): Promise<GivenFlag[]> {
  return (await context.parseAgentFlags(words.slice(commandIndex(words) + 1))).map(({ name, value }) => ({
    name,
    value: /-(?:file|dir|socket)$|^snapshot$/.test(name) && value !== '' ? resolve(from, value) : value,
  }));
}

/** Describes reeve.service. Returns undefined unless the unit reads `directory`. */
function unitOf(directory: string) {
  if (!hasServiceUnit()) return undefined;
  const unit = describeUnit(SERVICE_UNIT);
  const { words } = unit;
  const readsIt =
    words === undefined
      ? isServiceConfigDir(directory)
      : agentsAmong([{ pid: 1, parent: 0, words, directory: '/', isUnit: true }], directory).length > 0;
  return readsIt ? unit : undefined;
}

/** Describes the system service that contains a process. Returns undefined if there is none. */
export function unitOfProcess(pid: number): ReturnType<typeof describeUnit> | undefined {
  const [, name] = SYSTEM_SERVICE.exec(textOf(`/proc/${pid}/cgroup`)) ?? [];
  return name === undefined ? undefined : describeUnit(name);
}

/** Includes the unit's drop-ins, as its next start would. */
function describeUnit(name: string) {
  const properties = '--property=ExecStart,Environment,EnvironmentFiles,User,MainPID';
  const shown = spawnSync('systemctl', ['show', properties, name], {
    encoding: 'utf8',
    timeout: MAX_SHOW_MS,
  });
  const all = (pattern: RegExp): string[] =>
    [...(shown.stdout ?? '').matchAll(pattern)].map(([, text = '']) => text);
  const assignments = [
    ...all(/^Environment=(.*)$/gm).flatMap((line) => line.split(' ')),
    ...all(/^EnvironmentFiles=(.*) \(/gm).flatMap((path) => textOf(path).split('\n')),
  ];
  const env = variables(assignments.map((text) => text.trim().replace(/["']/g, '')));
  const [line] = all(/^ExecStart=.*? argv\[\]=(.*?) ; /gm);
  const words = line?.replace(/\$\{?(\w+)\}?/g, (_all, variable: string) => env[variable] ?? '').split(/ +/);
  return { words, env, user: all(/^User=(.*)$/gm)[0], mainPid: Number(all(/^MainPID=(.*)$/gm)[0]) };
}

function variables(assignments: readonly string[]): Environment {
  return Object.fromEntries(
    assignments.flatMap((text) => {
      const [, name, value] = /^(\w+)=(.*)$/s.exec(text) ?? [];
      return name === undefined ? [] : [[name, value]];
    }),
  );
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // The process has exited, or the unit's environment file is optional.
    return '';
  }
}
