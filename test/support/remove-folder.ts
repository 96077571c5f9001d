import { rmSync } from 'node:fs';

const MAX_REMOVALS = 10;

/**
 * An agent or a script's child may write a file during the removal, which then has to start again.
 */
export function removeFolder(folder: string, attempt = 1): void {
  try {
    rmSync(folder, { recursive: true, force: true });
  } catch (error) {
    if (attempt === MAX_REMOVALS) throw error;
    removeFolder(folder, attempt + 1);
  }
}
