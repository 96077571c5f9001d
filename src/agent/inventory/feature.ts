import type { FileRecord, InventoryEntry } from '../../api/inventory.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { StartupHost } from '../../feature-api/feature-host.ts';
import { yieldToEventLoop } from '../../system/time-slices.ts';
import type { AgentConfig } from '../config/config.ts';
import { declaredEntries } from './entries.ts';
import { fieldSums } from './fields.ts';
import { fileRecord } from './files.ts';

/** Answers `reeve diff`. */
export function inventoryFeature({ config }: Pick<StartupHost<AgentConfig>, 'config'>) {
  return { operations: { inventory: ({ job }) => inventoryOf(config(), job) } } satisfies Feature;
}

/** Reads one file at a time, so that the agent's own writes still get a thread. */
export async function inventoryOf(config: AgentConfig, job?: string): Promise<readonly InventoryEntry[]> {
  const { remote_admin: isAdmin, handler_timeout: timeoutMs } = config.values;
  const entries: InventoryEntry[] = [];
  for (const { kind, name, fields, block, files: used } of declaredEntries(config)) {
    if (job !== undefined && (kind !== 'job' || name !== job)) continue;
    const files: Record<string, FileRecord> = {};
    for (const [use, file] of used) files[use] = await fileRecord(file, isAdmin);
    entries.push({ kind, name, fields: fieldSums(fields, block, { showsText: isAdmin, timeoutMs }), files });
    await yieldToEventLoop();
  }
  return entries;
}
