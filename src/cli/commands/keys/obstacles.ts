import type { MemberKeyring } from '../../../api/keyrings.ts';
import { shellWord } from '../../../base/text.ts';

/** The reasons why a key rotation would lock a member out, each with its fix. */

export const NO_FILE =
  "has no keyring file, and would lose the new key at a restart. Move its key to a 'keyring_file', and restart its agent.";

export function cannotSave(reason: string): string {
  return `cannot save its keyring, and would lose the new key at a restart. Fix this error on that host: ${reason}`;
}

export function obstacleOf({ name, keys, error, isAbsent, hasFile }: MemberKeyring): string | undefined {
  if (isAbsent)
    return `is absent and expected back. Start its agent, or run 'reeve force-leave ${shellWord(name)}' if it will not return.`;
  if (error !== undefined) return `cannot list its keys. Fix this error on that host: ${error}`;
  if (keys === undefined) return `did not answer. Check it with 'reeve why ${shellWord(name)}'.`;
  return hasFile === false ? NO_FILE : undefined;
}
