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
import type { GivenFlag, SetupContext } from '../context.ts';

const MAX_SHOW_MS = 5_000;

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
  const { pid } = agent ?? {};
  const user = unit?.user ?? '';
  if (agent === undefined) {
    const flags = await flagsOf(unit?.words ?? ['run', `-config-dir=${directory}`], '/', context);
    const env = unit?.env ?? context.env;
    return {
      isService: unit !== undefined,
      user,
      pid,
      flags,
      hasHiddenKey: false,
      env,
      workingDirectory: '/',
    };
  }
  const flags = await flagsOf(agent.words, agent.directory, context);
  return {
    isService: unit !== undefined,
    user,
    pid,
    flags: flags.filter(({ name }) => name !== 'encrypt'),
    hasHiddenKey: flags.some(({ name, value }) => name === 'encrypt' && value !== ''),
    env: { ...unit?.env, ...variables(textOf(`/proc/${pid}/environ`).split('\0')) },
    workingDirectory: agent.directory,
  };
}

/** Excludes agents in containers, where the path names another directory, and processes of unrelated users. */
function isGenuine({ pid, isUnit }: ProcessEntry, directory: string): boolean {
  try {
    const own = statSync(directory);
    const isTrusted = isUnit || [0, own.uid, process.getuid?.()].includes(statSync(`/proc/${pid}`).uid);
    return isTrusted && isSameFile(own, statSync(`/proc/${pid}/root${directory}`));
  } catch {
    return false;
  }
}

async function flagsOf(words: readonly string[], from: string, context: SetupContext): Promise<GivenFlag[]> {
  const start = words.findIndex((word) => word === 'run' || word === 'agent') + 1;
  return (await context.parseAgentFlags(words.slice(start))).map(({ name, value }) => ({
    name,
    value: /-(?:file|dir|socket)$|^snapshot$/.test(name) && value !== '' ? resolve(from, value) : value,
  }));
}

/** Describes reeve.service, including its drop-ins. Returns undefined unless the unit reads `directory`. */
function unitOf(directory: string) {
  if (!hasServiceUnit()) return undefined;
  const properties = '--property=ExecStart,Environment,EnvironmentFiles,User';
  const shown = spawnSync('systemctl', ['show', properties, 'reeve'], {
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
  const words = line?.replace(/\$\{?(\w+)\}?/g, (_all, name: string) => env[name] ?? '').split(/ +/);
  const readsIt =
    words === undefined
      ? isServiceConfigDir(directory)
      : agentsAmong([{ pid: 1, parent: 0, words, directory: '/', isUnit: true }], directory).length > 0;
  return readsIt ? { words, env, user: all(/^User=(.*)$/gm)[0] } : undefined;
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
