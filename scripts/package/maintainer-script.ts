import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../lib/project.ts';

/** Returns a script of the .deb and the RPM. `preinst` contains the sandbox, because it runs before any file is unpacked. */
export function maintainerScript(name: string): string {
  const read = (path: string): string => readFileSync(join(ROOT, 'packaging', path), 'utf8');
  return read(`debian/${name}`).replace('@sandbox.conf@\n', () => read('sandbox.conf'));
}
