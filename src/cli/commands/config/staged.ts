import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { systemHost } from '../../../agent/config/host.ts';
import { filesOf } from '../../../agent/config/read/file.ts';
import { flagsForPaths, type GivenFlag } from '../../../agent/config/read/flags.ts';
import { CONFIG_TABLE } from '../../../agent/config/table/table.ts';
import { type Inspection, inspectSources } from '../../../agent/inspect/inspect.ts';
import type { Environment } from '../../../system/programs/run-program.ts';

/** Lists the configuration files of `destination`'s directory in the order of their merge, with `draft` in its place. */
export function filesWithDraft(destination: string, draft: string): readonly string[] {
  const directory = dirname(destination);
  return [...new Set([...(existsSync(directory) ? filesOf(CONFIG_TABLE, directory) : []), destination])]
    .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map((path) => (path === destination ? draft : path));
}

/** Inspects a configuration directory as it would be if `destination`, an absolute path, had this content. */
export async function inspectStaged(
  content: Uint8Array,
  destination: string,
  flags: readonly GivenFlag[],
  env: Environment,
): Promise<Inspection> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'reeve-staged-'));
  const folder = temporary.path;
  // The name determines the format.
  const draft = join(folder, basename(destination));
  writeFileSync(draft, content, { mode: 0o600 });
  return await inspectSources(
    [...flags, ...flagsForPaths(filesWithDraft(destination, draft))],
    env,
    systemHost,
  );
}
