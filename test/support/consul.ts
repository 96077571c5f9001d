import { existsSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns the path of a program from conda-forge, in the directory that `REEVE_CONSUL_TOOLS` names. If the program is
 * missing, prints the reason to skip its tests. With `REEVE_REQUIRE_INTEROP=1`, a named directory must have the program.
 */
export function conda(name: 'consul' | 'traefik' | 'prometheus'): string | undefined {
  const directory = process.env['REEVE_CONSUL_TOOLS'];
  const path = directory ? join(directory, name) : undefined;
  if (path !== undefined && existsSync(path)) return path;
  if (path !== undefined && process.env['REEVE_REQUIRE_INTEROP'] === '1')
    throw new Error(`not installed: ${path}`);
  const reason =
    path === undefined
      ? 'REEVE_CONSUL_TOOLS does not name a directory with the programs from conda-forge'
      : `${path} does not exist`;
  process.stdout.write(`     SKIPPED  tests with ${name}: ${reason}\n`);
  return undefined;
}
