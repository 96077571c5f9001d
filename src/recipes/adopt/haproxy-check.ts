// HAProxy's service may load more files and variables than the recipe's `check` command does.

import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { loadedFiles } from '../../features/render/adopted/haproxy-files.ts';
import { refusal } from '../../features/render/adopted/section.ts';
import { runCommand } from '../../features/render/file/command.ts';
import { MAX_FILE_BYTES } from '../../features/render/file/target.ts';
import { fillArguments, type RendererSpec } from '../../features/render/spec.ts';
import { daemonPath, findProgram } from '../checker.ts';

/** `[ALERT] … backend 'web' has the same name as frontend 'web'`, with the two sections in either order. */
const NAME_CLASH = /ALERT(?=.* backend ')(?=.* (?:frontend|defaults) ').* has the same name as /;

/**
 * Names the usual reasons why a file that HAProxy runs with fails the check.
 * @param stderr what the check printed about the file with a generated backend
 */
export function checkAdvice(text: string, stderr = ''): string {
  if (NAME_CLASH.test(stderr))
    return 'Since HAProxy 3.3, a backend cannot have the name of a frontend or a defaults section. Choose another name with -set backend=NAME, or with -set prefix=TEXT if you use provides=*';
  const variables = new Set(
    [...text.replace(/#.*/g, '').matchAll(/\$\{?([A-Za-z_]\w*)/g)].map(([, name]) => `${name}=…`),
  );
  const files =
    "If HAProxy loads several files, list the others in the check, as in -set check='haproxy -c -f {staged} -f /etc/haproxy/conf.d'; for a target inside that directory, list each file, with {staged} in the target's place";
  if (variables.size === 0) return files;
  return `The file uses environment variables, and the check does not read /etc/default/haproxy: use -set check='env ${[...variables].join(' ')} haproxy -c -f {staged}'. ${files}`;
}

/** Refuses a file that already fails the check, because the agent could never update it. */
export async function refuseFailingCheck(
  spec: RendererSpec,
  text: string,
  path: string | undefined,
): Promise<void> {
  const { target, name, commands, timeoutMs } = spec;
  const argv = fillArguments(commands.check ?? [], { staged: target, target, name });
  if (argv[0] === undefined || findProgram(argv[0], path) === undefined) return;
  const env = { PATH: daemonPath(path), REEVE_STAGED: target, REEVE_TARGET: target, REEVE_RENDERER: name };
  const { ok, stdout, stderr } = await runCommand({ step: 'check', argv, env, timeoutMs });
  if (ok) return;
  throw refusal(
    `'${argv.join(' ')}' fails, so reeve could not update the file`,
    `${checkAdvice(text)}. Otherwise correct the file, or use -force.\n${(stdout + stderr).trim()}`,
  );
}

/** The files that the check, or a running HAProxy, loads together with the target. */
export function companionFiles(
  target: string,
  check: readonly string[],
  processes: readonly { readonly words: readonly string[]; readonly directory: string }[],
): readonly string[] {
  const real = (path: string): string => (existsSync(path) ? realpathSync(path) : path);
  const isTarget = (path: string): boolean => real(path) === real(target);
  const running = processes
    .filter(({ words }) => basename(words[0] ?? '') === 'haproxy')
    .map(({ words, directory }) => loadedFiles(words, directory))
    .filter((files) => files.some(isTarget));
  return [...new Set([...loadedFiles(check), ...running.flat()])].filter((path) => !isTarget(path));
}

/** The `PORT` of `$PORT` */
const BARE_NAME = String.raw`(\w+)`;
/** `{PORT}`, or `{PORT-80}` with a default. The groups are the name and the default. */
const BRACED_NAME = String.raw`\{(\w+)(?:-([^}\n]*))?\}`;
const VARIABLE = new RegExp(String.raw`\$(?:${BARE_NAME}|${BRACED_NAME})`, 'g');

/** Substitutes the variables that the check sets with `env`, and the defaults of other variables. */
export function withVariables(text: string, check: readonly string[]): string {
  return text.replace(VARIABLE, (all, bare?: string, braced?: string, fallback?: string) => {
    const prefix = `${bare ?? braced}=`;
    return check.find((word) => word.startsWith(prefix))?.slice(prefix.length) ?? fallback ?? all;
  });
}

/** Returns an empty string for a file that is missing or unreadable, which the renderer reports. */
export function readableText(path: string): string {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= MAX_FILE_BYTES ? readFileSync(path, 'latin1') : '';
  } catch {
    return '';
  }
}
