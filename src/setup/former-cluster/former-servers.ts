import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { listed } from '../../base/format.ts';
import { fixable, warn } from '../../base/message.ts';
import { tryOr } from '../../base/try-or.ts';
import { parseState } from '../../feature-api/guard-state.ts';
import { systemText } from '../../system/errors.ts';
import { replaceFile } from '../../system/files/files.ts';
import { nodeOf } from '../../view-policy/entries.ts';
import type { SetupContext } from '../context.ts';
import type { Host } from '../host/host.ts';
import { stateJson, statePath } from '../host/saved-state.ts';

/**
 * Makes the guards of a stopped agent forget when they saw the former cluster, which would otherwise look like a
 * partition. The last list stays, so that `allow_empty` still applies.
 */
export async function releaseFormerServers(host: Host, context: SetupContext): Promise<void> {
  const folder = statePath(host, 'guards');
  if (folder === undefined) return;
  const lists: string[] = [];
  for (const file of tryOr(() => readdirSync(folder), [])) {
    const saved = stateJson(host, join('guards', file));
    const nodes = parseState(saved, 0)?.entries.map(nodeOf);
    if (nodes === undefined) continue;
    await replaceFile(join(folder, file), JSON.stringify({ ...saved, seen: [], live: [] })).catch(
      (error: unknown) => {
        throw fixable(
          `Cannot update ${join(folder, file)}: ${systemText(error)}.`,
          'Fix the cause, and repeat this command.',
        );
      },
    );
    // A list that has this host is never empty.
    if (nodes.length > 0 && !nodes.includes(host.config.nodeName))
      lists.push(file.replace(/-(.*)\.json$/, " '$1'"));
  }
  if (lists.length > 0)
    warn(
      context,
      `the former cluster's servers stay listed by ${listed(lists)}, and may get requests, until the new cluster has a server.`,
      "To empty a list sooner, run 'reeve handlers approve NAME'.",
    );
}
