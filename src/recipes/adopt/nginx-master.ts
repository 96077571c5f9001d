// Finds out how a running nginx was started, and tests a configuration in the same way.

import { readFileSync, readlinkSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { runCommand } from '../../features/render/file/command.ts';
import { isSameFile } from '../../system/files/files.ts';
import { isTrustedUser } from '../../system/files/safe-path.ts';

const MAX_RUN_MS = 30_000;

export interface NginxMaster {
  readonly program: string;
  /** The main configuration file. */
  readonly main: string;
  readonly prefix: string;
  /** The directives of `-g`. */
  readonly globals: string;
}

export interface Process {
  readonly pid: number;
  readonly words: readonly string[];
  readonly directory: string;
}

const run = (...argv: string[]) => runCommand({ step: 'check', argv, env: {}, timeoutMs: MAX_RUN_MS });

/** Returns undefined unless the process is an nginx master that this user can inspect. */
export async function nginxMaster({ pid, words, directory }: Process): Promise<NginxMaster | undefined> {
  const title = words.join(' ').trim();
  const program = title.startsWith('nginx: master process ') ? trustedProgram(pid) : undefined;
  if (program === undefined) return undefined;
  const flags = title.split(/ -(?=[cegpq])/).slice(1);
  const given = new Map(flags.map((flag) => [flag[0], flag.slice(1).trim()]));
  const { stderr } = await run(program, '-V');
  const built = (name: string): string | undefined => new RegExp(` --${name}=(\\S+)`).exec(stderr)?.[1];
  const prefix = resolve(directory, given.get('p') ?? built('prefix') ?? '/usr/local/nginx');
  const main = resolve(prefix, given.get('c') ?? built('conf-path') ?? 'conf/nginx.conf');
  return { program, main, prefix, globals: given.get('g') ?? '' };
}

/** Any process can choose its title, and a test loads modules, so other users' processes and containers are ignored. */
function trustedProgram(pid: number): string | undefined {
  try {
    const uid = /^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    if (!isTrustedUser(Number(uid)) || !isSameFile(statSync(`/proc/${pid}/root`), statSync('/')))
      return undefined;
    return readlinkSync(`/proc/${pid}/exe`).replace(/ \(deleted\)$/, '');
  } catch {
    return undefined;
  }
}

/** Returns nginx's error, or undefined if the test passes. */
export async function nginxError({
  program,
  main,
  prefix,
  globals,
}: NginxMaster): Promise<string | undefined> {
  // -e keeps the test out of the host's error log. nginx before 1.19.5 lacks it.
  const log = (await run(program, '-e', 'stderr', '-v')).ok ? ['-e', 'stderr'] : [];
  const { ok, outcome, stderr } = await run(program, '-tq', ...log, '-c', main, '-p', prefix, '-g', globals);
  return ok ? undefined : (/\[emerg\] (?:\d+#\d+: )?(.*)/.exec(stderr)?.[1] ?? outcome);
}
