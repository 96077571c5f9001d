import { spawnSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { fileURLToPath } from 'node:url';
import { findProgram } from '../../src/recipes/checker.ts';
import { NO_NAMESPACES } from '../support/host/network.ts';

/** Support for benchmarks that start other vendors' servers, which must not be able to reach a network. */

/** Runs a TypeScript program with this process's arguments, in a network namespace that has only a loopback interface. */
export function runIsolated(program: URL): void {
  if (NO_NAMESPACES !== undefined) {
    throw new Error(`Cannot create a network namespace: ${NO_NAMESPACES}. Run this benchmark as root.`);
  }
  const node = [process.execPath, '--import', import.meta.resolve('tsx')];
  const command = [...node, fileURLToPath(program), ...process.argv.slice(2)];
  const script = 'ip link set lo up; exec "$@"';
  const { status } = spawnSync('unshare', ['--net', 'sh', '-ec', script, 'sh', ...command], {
    stdio: 'inherit',
  });
  process.exitCode = status ?? 1;
}

export function requireIsolation(benchmark: string): void {
  if (Object.keys(networkInterfaces()).join() !== 'lo') {
    throw new Error(`This program needs its own network namespace. Run 'npm run bench -- ${benchmark}'.`);
  }
}

export const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Returns the path of an optional program, or prints why its measurement is skipped. */
export function installed(name: string): string | undefined {
  const path = findProgram(name, process.env['PATH']);
  if (path === undefined)
    print(`SKIPPED: the measurements that need ${name}, because it is not on the PATH.`);
  return path;
}
