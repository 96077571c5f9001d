// Finds the configuration to which a renderer's file belongs, from the command lines of the running HAProxy or nginx.

import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { tryOr } from '../../../base/try-or.ts';
import { argumentsOf } from '../../../system/programs/processes.ts';
import { Configuration } from '../adopted/configuration.ts';
import { loadedFiles } from '../adopted/haproxy-files.ts';
import { mainDirectories } from '../adopted/included-files.ts';
import { classifyReload } from '../core/reload-command.ts';
import { realPath } from '../file/siblings.ts';
import { fillArguments, type RendererSpec } from '../spec.ts';
import { type HostProcess, hostProcesses, nginxFlags, nginxMasters } from './stray-nginx.ts';

/** `haproxy -f …` and `/usr/sbin/haproxy -Ws …` */
const HAPROXY_TITLE = /^(?:\S*\/)?haproxy /;
/** A master that a distribution's package has installed. Any other build may have another default file. */
const PACKAGED_NGINX = /^nginx: master process (?:\/usr\/s?bin\/)?nginx(?: |$)/;
const PACKAGED_MAIN = '/etc/nginx/nginx.conf';

type Renderer = Pick<RendererSpec, 'name' | 'target' | 'vars' | 'commands'>;

export interface RunningConfiguration {
  /** The configuration that contains the renderer's file, if one was found. */
  readonly configuration?: Configuration | undefined;
  /** Set if the renderer's nginx runs, and certainly does not load that file. */
  readonly ignoredBy?: { readonly main: string; readonly configuration: Configuration } | undefined;
}

export async function runningConfiguration(spec: Renderer): Promise<RunningConfiguration> {
  return spec.vars.has('upstream') ? ofNginx(spec) : { configuration: await ofHaproxy(spec) };
}

async function ofHaproxy({ name, target, commands }: Renderer): Promise<Configuration | undefined> {
  const running = hostProcesses((title) => HAPROXY_TITLE.test(title)).map(({ pid }) =>
    loadedFiles(argumentsOf(pid), directoryOf(pid)),
  );
  const checked = loadedFiles(fillArguments(commands.check ?? [], { staged: target, target, name }));
  const real = realPath(target);
  const paths = [...running, checked].find((files) => files.some((path) => realPath(path) === real));
  return paths && Configuration.ofFiles(paths);
}

async function ofNginx(spec: Renderer): Promise<RunningConfiguration> {
  const target = realPath(spec.target);
  let ignoredBy: RunningConfiguration['ignoredBy'];
  for (const master of nginxMasters()) {
    const main = mainFileOf(master);
    if (main === undefined) continue;
    const configuration = await Configuration.ofNginx(main);
    if (configuration.has(target)) return { configuration };
    if (configuration.isComplete && isMasterOf(spec, master, main)) ignoredBy ??= { main, configuration };
  }
  if (ignoredBy !== undefined) return { ignoredBy };
  // The master may be hidden from this agent, or may run in a container.
  const [directory = ''] = await mainDirectories(spec.target);
  const configuration = await Configuration.ofNginx(join(directory, 'nginx.conf'));
  return configuration.has(target) ? { configuration } : {};
}

/** Returns undefined if the file depends on how nginx was built. */
function mainFileOf({ pid, title }: HostProcess): string | undefined {
  const { file, prefix } = nginxFlags(title);
  if (file === undefined)
    return PACKAGED_NGINX.test(title) && existsSync(PACKAGED_MAIN) ? PACKAGED_MAIN : undefined;
  if (isAbsolute(file)) return file;
  return prefix && resolve(directoryOf(pid), prefix, file);
}

/** A host can have several instances of nginx, and the renderer's own may be stopped or invisible. */
function isMasterOf({ target, commands }: Renderer, { pid }: HostProcess, main: string): boolean {
  const { units } = classifyReload(commands.reload);
  const groups = tryOr(() => readFileSync(`/proc/${pid}/cgroup`, 'utf8'), '');
  if (units.length > 0)
    return units.some((unit) => groups.includes(`/${unit.replace(/\.service$/, '')}.service\n`));
  return commands.reload?.includes(main) === true || target.startsWith(`${dirname(main)}/`);
}

const directoryOf = (pid: number): string => tryOr(() => readlinkSync(`/proc/${pid}/cwd`), '/');
