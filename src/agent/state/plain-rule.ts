// Decides at each start whether the packaged service may gossip without a key.

import * as s from '../../api/schema.ts';
import { messageOf } from '../../base/errors.ts';
import { PLAIN_FILE } from '../../base/plain-file.ts';
import type { PlainRule } from '../../feature-api/feature-host.ts';
import { replaceFile } from '../../system/files/files.ts';
import type { Disk } from '../../system/platform/disk.ts';
import { parseFile } from '../../system/platform/files.ts';
import type { RestartState } from '../../system/platform/stores.ts';
import { hasPlainFile } from '../../system/systemd/installed-unit.ts';
import { PEERS_FILE, PEERS_RESTART_KEY, SAVED_PEERS } from './saved-peers.ts';

/** The file, as the rule uses it. */
export interface PlainFile {
  exists(): boolean;
  create(): Promise<void>;
}

const SYSTEM_FILE: PlainFile = {
  exists: hasPlainFile,
  create: () => replaceFile(PLAIN_FILE, '', 0o644),
};

/** True if this content of `peers.json` proves that its agent has had a peer but no key, under a release without the rule. */
export function wasPlainMember(json: unknown): boolean {
  const saved = s.parse(SAVED_PEERS, json);
  if (saved === undefined || saved.hasPlainRule || (saved.keyDigests ?? []).length > 0) return false;
  return saved.peers.length > 0 || saved.met === true;
}

/** True at the first start after an upgrade of a plain member. The previous process proves that even if it could not save. */
export function isPlainUpgrade(disk: Pick<Disk, 'read'>, inherited: RestartState | undefined): boolean {
  const found = parseFile(() => disk.read(PEERS_FILE), wasPlainMember);
  const isSaved = found !== undefined && 'value' in found && found.value;
  return isSaved || wasPlainMember(inherited?.[PEERS_RESTART_KEY]);
}

/** Applies the rule, and creates the file on an upgraded member of a plain cluster. */
export async function applyPlainRule(
  { hasKey, isUpgrade }: { readonly hasKey: boolean; readonly isUpgrade: boolean },
  warn: (text: string) => void,
  file: PlainFile = SYSTEM_FILE,
): Promise<PlainRule> {
  if (hasKey) return { isClosed: () => false, lacksFile: () => false, isRecorded: true };
  if (isUpgrade && !file.exists()) await createAfterUpgrade(file, warn);
  let wasClosed = !isUpgrade && !file.exists();
  const isClosed = (): boolean => {
    wasClosed &&= !file.exists();
    return wasClosed;
  };
  return {
    isClosed,
    lacksFile: () => !isClosed() && !file.exists(),
    isRecorded: wasClosed || file.exists(),
  };
}

async function createAfterUpgrade(file: PlainFile, warn: (text: string) => void): Promise<void> {
  try {
    await file.create();
    warn(
      `Created ${PLAIN_FILE}, because this host is a member of a cluster without a gossip key. New hosts need that file too`,
    );
  } catch (error) {
    warn(
      `Cannot create ${PLAIN_FILE}: ${messageOf(error)}. This host stays in its cluster without a gossip key. Add the file to its image`,
    );
  }
}
