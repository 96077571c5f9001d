import { isSingleExecutable } from './embedded-assets.ts';

/** Returns the words that start this program again. */
export function ownCommand(): readonly string[] {
  if (isSingleExecutable()) return [process.execPath];
  return [process.execPath, ...process.execArgv, ...process.argv.slice(1, 2)];
}
