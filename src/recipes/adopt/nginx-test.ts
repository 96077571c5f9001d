// Tests a change against the whole configuration of the running nginx, because a reload by SIGHUP reports no errors.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { shellWord } from '../../base/text.ts';
import { nginxUpstreams } from '../../features/render/adopted/nginx.ts';
import { refusal, type Section, unquoted } from '../../features/render/adopted/section.ts';
import { realTarget } from '../real-target.ts';
import { readableText } from './haproxy-check.ts';
import { type NginxFiles, nginxFiles, withOriginalPaths, writeCopies } from './nginx-files.ts';
import { type NginxMaster, nginxError, nginxMaster, type Process } from './nginx-master.ts';

export interface NginxChange {
  readonly target: string;
  /** The target's next content, or undefined if it is unknown. */
  readonly text: string | undefined;
  readonly upstream?: string | undefined;
  readonly force: boolean;
}

export interface NginxVerdict {
  /** The nginx that loads the target, if its test is known to work. */
  readonly master?: NginxMaster;
  readonly warning?: string;
}

/** @throws CodedError `ERR_RECIPE_ADOPT` if the change makes a passing test fail */
export async function testNginxChange(
  change: NginxChange,
  processes: readonly Process[],
): Promise<NginxVerdict> {
  if (change.text === undefined) return untested('the new file cannot be previewed');
  const target = realTarget(change.target);
  const others: NginxFiles[] = [];
  for (const entry of processes) {
    const master = await nginxMaster(entry);
    if (master === undefined) continue;
    const files = nginxFiles(master.main, target, Buffer.from(change.text).toString('latin1'));
    if (files.paths.includes(target)) return await compare(master, files, { ...change, target });
    others.push(files);
  }
  refuseUnloaded(change, others);
  const other =
    change.upstream &&
    pathOfUpstream(
      change.upstream,
      others.flatMap(({ paths }) => paths),
    );
  const hint = other ? `, and one has the upstream '${change.upstream}' in ${other}` : '';
  return untested(`no running nginx that this user can inspect includes ${change.target}${hint}`);
}

/** Refuses a file that nginx would ignore in favour of an upstream with the same name. */
function refuseUnloaded({ target, upstream, force }: NginxChange, running: readonly NginxFiles[]): void {
  // Another nginx on this host may have an upstream of that name too.
  const related = running.filter(({ directory }) => target.startsWith(`${directory}/`));
  const other =
    upstream &&
    pathOfUpstream(
      upstream,
      related.flatMap(({ paths }) => paths),
    );
  if (!other || force) return;
  throw refusal(
    `the running nginx does not load ${target}, and has the upstream '${upstream}' in ${other}`,
    `To adopt that upstream, use -target ${shellWord(other)}`,
  );
}

function pathOfUpstream(name: string, paths: readonly string[]): string | undefined {
  const isNamed = ({ words }: Section): boolean => unquoted(words[1]).toLowerCase() === name.toLowerCase();
  return paths.find((path) => nginxUpstreams(readableText(path)).some(isNamed));
}

async function compare(
  master: NginxMaster,
  files: NginxFiles,
  { target, force }: NginxChange,
): Promise<NginxVerdict> {
  const error = await errorOfCopy(master, files);
  if (error === undefined) return { master };
  const earlier = await nginxError(master);
  if (earlier !== undefined) return untested(`'nginx -t' already fails (${earlier})`);
  if ((await errorOfCopy(master, nginxFiles(master.main, target, readableText(target)))) === error)
    return { master, ...untested(`it does not work in a temporary directory (${error})`) };
  const problem = `'nginx -t' would fail with this change (${error}), so nginx could neither reload nor start`;
  if (force) return { master, warning: `${problem}.` };
  const name = /^duplicate upstream "([\w.:-]+)"/.exec(error)?.[1];
  if (name === undefined) throw refusal(problem, "Correct the recipe's options or that file");
  const other = pathOfUpstream(
    name,
    files.paths.filter((path) => path !== target),
  );
  throw refusal(
    problem,
    `To adopt the existing upstream, use -target ${other ?? 'FILE'}. Otherwise choose another -set upstream=NAME`,
  );
}

function untested(reason: string): NginxVerdict {
  return {
    warning: `cannot test nginx's whole configuration: ${reason}. A reload may fail unnoticed. Run 'nginx -t' after the file is written, or correct this and repeat the command.`,
  };
}

async function errorOfCopy(master: NginxMaster, files: NginxFiles): Promise<string | undefined> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'reeve-recipe-'));
  const folder = temporary.path;
  const error = await nginxError({ ...master, main: writeCopies(files, folder) });
  return error && withOriginalPaths(error, files).replaceAll(folder, files.directory);
}
