import { has } from '../machine.ts';

/**
 * Returns the `runIf` condition for a test that needs root. For other users, prints why the test is skipped.
 * @param action the operation that requires root
 */
export function hasRootTo(action: string): boolean {
  const isRoot = has('root');
  if (!isRoot) console.warn(`Skipped: tests that need root to ${action}.`);
  return isRoot;
}
