import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFinished } from 'vitest';
import { programPath } from './machine.ts';

/** Runs HAProxy or nginx until the end of the test, and returns its PID. */
export function startBalancer(program: 'haproxy' | 'nginx', ...args: string[]): number {
  const child = spawn(programPath(program)!, args, { stdio: 'ignore', detached: true });
  onTestFinished(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    process.kill(-child.pid!, 'SIGKILL');
    await once(child, 'exit');
  });
  return child.pid!;
}

/** Returns a main configuration file that makes nginx write only to `folder`. */
export function nginxMain(folder: string, http: string): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  );
  return `pid ${folder}/pid; error_log stderr; events {}\nhttp { access_log off; ${paths.join(' ')}\n${http}\n}\n`;
}
