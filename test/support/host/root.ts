import { has } from '../machine.ts';

/**
 * The condition for `runIf` of a test that needs root. For other users, it prints why the test is skipped.
 * @param action what the test does that only root can do
 */
export function hasRootTo(action: string): boolean {
  const isRoot = has('root');
  if (!isRoot) console.warn(`Skipped: tests that need root to ${action}.`);
  return isRoot;
}
