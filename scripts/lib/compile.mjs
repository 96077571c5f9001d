import { join } from 'node:path';
import { ROOT, run } from './project.mjs';

const SCRIPT = join(ROOT, 'scripts/lib/compile.cjs');

/** Writes the code cache for `command`, using the Node.js executable `node`. */
export async function compile(command, node = process.execPath) {
  const env = { ...process.env, NODE_OPTIONS: undefined };
  for (const use of ['run', 'version']) {
    await run(node, ['--hash-seed=1', '--random-seed=1', SCRIPT, command, use], { env, stdio: 'inherit' });
  }
}
