import { join } from 'node:path';
import { ROOT, run } from './project.ts';

const SCRIPT = join(ROOT, 'scripts/lib/write-code-cache.cts');

/** Writes the code cache for `command`, using the Node.js executable `node`. */
export async function compile(command: string, node = process.execPath): Promise<void> {
  const env = { ...process.env, NODE_OPTIONS: undefined };
  for (const use of ['run', 'version']) {
    await run(node, ['--hash-seed=1', '--random-seed=1', SCRIPT, command, use], { env, stdio: 'inherit' });
  }
}
