import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '../../..');

/**
 * Returns a folder with the output of `npm run package`. It is built below `work`, unless `REEVE_RELEASE`
 * names an existing folder.
 */
export function makeRelease(work: string): string {
  const ready = process.env['REEVE_RELEASE'];
  if (ready !== undefined) return ready;
  const out = join(work, 'release');
  execFileSync('npm', ['run', 'package', '--', '--quick', `--out=${out}`], { cwd: ROOT, stdio: 'pipe' });
  return out;
}
