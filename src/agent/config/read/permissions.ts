// Checks who can modify the configuration. An agent running as root runs its handlers as root, so any user who can
// write to the configuration gains root access at the next reload.

import { statSync } from 'node:fs';
import { CodedError } from '../../../base/errors.ts';
import { type Note, warning } from '../../../base/notes.ts';
import { isOpenToWriters, writableByOthers } from '../../../system/files/safe-path.ts';

/**
 * Rejects a configuration file or directory that other users can write to. Applies only if the agent runs as root.
 * @throws CodedError `ERR_CONFIG_WRITERS` with the command that fixes the permissions
 */
export function refuseOtherWriters(path: string): void {
  const stats = statSync(path);
  // Check only files and directories, because an attacker cannot plant a handler in a pipe or in `/dev/null`.
  const isPlace = stats.isFile() || stats.isDirectory();
  if (process.getuid?.() !== 0 || !isPlace) return;
  const refuse = (how: string, remedy: string): never => {
    const text = `Error reading '${path}': ${how}, so another user could add handlers that this agent would run as root; ${remedy}`;
    throw new CodedError('ERR_CONFIG_WRITERS', text);
  };
  if (isOpenToWriters(path, stats)) {
    const mode = (stats.mode & 0o7777).toString(8).padStart(4, '0');
    refuse(`other users can write to it (mode ${mode})`, `run: chmod go-w ${path}`);
  }
  const found = writableByOthers(path);
  if (found?.isOwner === false) refuse(`${found.who} can change it through '${found.path}'`, found.remedy);
}

/**
 * Returns warnings about configuration files that another user owns or could replace. Applies only if the agent runs as
 * root.
 */
export function ownerNotes(paths: readonly string[]): readonly Note[] {
  if (process.getuid?.() !== 0) return [];
  return paths.flatMap((path) => {
    try {
      const found = writableByOthers(path);
      if (found === undefined) return [];
      return [
        warning(
          'untrusted-owner',
          `${found.who} can change '${path}' through '${found.path}', and can therefore run handlers as root`,
        ),
      ];
    } catch {
      // The file was removed after it was read.
      return [];
    }
  });
}
