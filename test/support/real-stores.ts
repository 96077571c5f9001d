import { onTestFinished } from 'vitest';
import { SYSTEM_CLOCK } from '../../src/runtime/platform.ts';
import { type RestartState, Stores } from '../../src/system/platform/stores.ts';

/** `Stores` on the real clock, for the writers of real files. Their retries stop when the test ends. */
export function realStores(warn: (text: string) => void = () => undefined, inherited?: RestartState): Stores {
  const stores = new Stores({ clock: SYSTEM_CLOCK, disk: undefined, inherited, warn });
  onTestFinished(() => void stores.close());
  return stores;
}
