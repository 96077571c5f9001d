// How an operator reaches the lab's hosts: on a terminal, or through ssh.

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { shellQuoted } from '../../../src/base/text.ts';
import type { Host } from './host.ts';
import { ENVIRONMENT } from './shell.ts';

const MAX_SCRIPT_MS = 120_000;

/** Types a command on a terminal of the user `admin`. `ended` has the screen, and rejects if the command fails. */
export function onTerminal(host: Host, command: string) {
  const screen = `/tmp/screen-${randomUUID()}`;
  const typing = `TERM=xterm script -qefc ${shellQuoted(command)} ${screen} </dev/null`;
  const ended = host.admin.succeedAsync(typing).then((text) => text.replaceAll('\r', ''));
  // A test may await the result later.
  ended.catch(() => undefined);
  const admitLine = (): string | undefined =>
    /^ +(sudo .*admit [^\r\n]+)\r?\n/m.exec(host.run(`cat ${screen}`).text)?.[1];
  return {
    ended,
    /** Returns the command that a waiting `join` has printed. */
    async printedAdmit(): Promise<string> {
      await host.until('join prints a command', () => admitLine() !== undefined);
      return admitLine() ?? '';
    },
  };
}

/**
 * Runs a script whose `sudo` acts on `local`, and whose `ssh` reaches a host by its name or address. The images have no ssh
 * server, so `ssh` is a function that enters the host, and joins its arguments as ssh does.
 */
export async function withSsh(local: Host, hosts: readonly Host[], script: string, ...args: string[]) {
  const enter = (host: Host): string => host.commandPrefix().map(shellQuoted).join(' ');
  const functions = `
    sudo() { ${enter(local)} "$@"; }
    ssh() {
      if [ "$1" = -n ]; then shift; ssh "$@" </dev/null; return; fi
      case $1 in
        ${hosts.map((host) => `${host.name}|${host.address}) shift; ${enter(host)} sh -c "$*" ;;`).join('\n')}
        *) return 255 ;;
      esac
    }`;
  const options = { env: ENVIRONMENT, timeout: MAX_SCRIPT_MS };
  const { stdout } = await promisify(execFile)(
    'sh',
    ['-c', `${functions}\n${script}`, 'sh', ...args],
    options,
  );
  return stdout;
}
