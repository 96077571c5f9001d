// Takes out the `include` lines that the script of the redis recipe has added to redis.conf.

import { readlinkSync } from 'node:fs';
import { CodedError, messageOf } from '../base/errors.ts';
import { tryOr } from '../base/try-or.ts';
import { removeIfThere } from '../system/files/files.ts';
import { editFile } from './remove.ts';

/** The script's comment, and the include below it. */
const ADDED_INCLUDE = /^# Added by reeve\. 'reeve recipe remove' deletes .*\r?\ninclude .*(\r?\n)?/gm;
/** `CONFIG REWRITE` on a detached server copies this line from the included file. */
const DETACHED = /^replicaof 127\.0\.0\.1 0\r?\n/gm;

/** The symlink with which the script records the file that it has changed. */
function recordOf(target: string): string {
  return `${target}.included-by`;
}

/** Returns the file to which the script has added an include of `target`, if any. */
export function includerOf(target: string): string | undefined {
  return target === '' ? undefined : tryOr(() => readlinkSync(recordOf(target)), undefined);
}

/**
 * Removes the script's lines from `includer`. An include that the operator has written stays.
 * @param path the `PATH` for commands
 * @returns false if the file has no such line any more
 * @throws CodedError `ERR_RECIPE_TARGET`
 */
export async function removeAddedInclude(
  target: string,
  includer: string,
  path: string | undefined,
): Promise<boolean> {
  const withoutAdded = (text: string): string | undefined => {
    const rest = text.replace(ADDED_INCLUDE, '');
    return rest === text ? undefined : rest.replace(DETACHED, '');
  };
  try {
    const isChanged = await editFile(includer, withoutAdded, path);
    await removeIfThere(recordOf(target));
    return isChanged;
  } catch (error) {
    throw new CodedError(
      'ERR_RECIPE_TARGET',
      `the recipe was removed, but ${includer} could not be changed (${messageOf(error)}), so Redis will be read-only after its next start. Delete the line 'include "${target}"' from that file, and reload the agent`,
      { cause: error },
    );
  }
}
