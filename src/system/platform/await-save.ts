import type { Millis } from '../../base/machine.ts';
import { type Clock, within } from './clock.ts';
import type { Unsaved } from './writer.ts';

/** A run waits this long for a write, and then treats the write as failed. */
export const MAX_SAVE_WAIT_MS: Millis = 60_000;

/** Resolves as `write` does, or to a reason if the disk has stalled. */
export async function awaitSave(clock: Clock, write: Promise<Unsaved>): Promise<Unsaved> {
  const ended = await within(
    clock,
    MAX_SAVE_WAIT_MS,
    write.then((reason) => ({ reason })),
  );
  return ended === undefined ? 'the disk does not respond' : ended.reason;
}
