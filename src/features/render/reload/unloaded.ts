import { basename } from 'node:path';
import { type Infer, list, object, oneOf, parse } from '../../../api/schema.ts';
import { tryOr } from '../../../base/try-or.ts';
import { readState, removeIfThere, replaceIn } from '../../../system/files/files.ts';
import { isOurs, isThere, type Target } from '../file/target.ts';
import { isLoaded, isLoading, MASTER } from './masters.ts';

/** The record of a file that its program has not loaded. It is a helper file, so it outlasts the agent's process. */

const UNLOADED = object({
  masters: list(MASTER),
  /**
   * `due`: the reload command must still run. `sent`: it has succeeded, and the render waits for new workers. `waived`:
   * no render waits, because the last change was applied without a reload or rolled back, but the warning stays.
   */
  reload: oneOf(['due', 'sent', 'waived']),
});
export type Unloaded = Infer<typeof UNLOADED>;

export function readUnloaded({ helpers, workers }: Target): Unloaded | undefined {
  if (!isOurs(workers)) return undefined;
  const json = readState(helpers, basename(workers))?.bytes.toString() ?? '';
  return tryOr(() => parse(UNLOADED, JSON.parse(json)), undefined);
}

/** A record without masters is removed. */
export async function saveUnloaded({ helpers, workers }: Target, unloaded: Unloaded): Promise<void> {
  if (unloaded.masters.length > 0)
    await replaceIn(helpers, basename(workers), Buffer.from(JSON.stringify(unloaded)), { mode: 0o600 });
  else if (isThere(workers)) await removeIfThere(workers);
}

/** True if the render that left this record can continue. */
export function isOver({ masters, reload }: Unloaded): boolean {
  return reload === 'due' ? !masters.some(isLoading) : masters.every(isLoaded);
}

export function describeUnloaded({ masters }: Unloaded, path: string): { text: string; next: string } {
  const unit = (masters.find((master) => !isLoaded(master)) ?? masters[0])?.unit;
  const errorLog = unit?.includes('nginx') ? " and nginx's error log, usually /var/log/nginx/error.log" : '';
  const log = `see 'journalctl -u ${unit}'${errorLog}; after a repair, run 'systemctl reload ${unit}'`;
  return {
    text: `${unit} has not loaded ${path} yet, so it still uses its previous configuration`,
    next: masters.some(isLoading) ? `it is still loading; if that does not end, ${log}` : log,
  };
}
