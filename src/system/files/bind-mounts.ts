// Finds out whether a process has a single file mounted. Such a mount keeps showing the old file after a rename.

import { readFileSync, readlinkSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { keepNewest } from '../../base/newest.ts';
import { tryOr } from '../../base/try-or.ts';
import { codeOf } from '../errors.ts';
import { runInSlices, type Steps } from '../time-slices.ts';

const MAX_SCAN_MS = 1_000;
const MAX_REMEMBERED_FILES = 1_024;
/** The process has exited, or is hidden. Any other error, such as a lack of descriptors, leaves the answer open. */
const ABSENT: readonly unknown[] = ['ENOENT', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'];

const previous = new Map<string, boolean>();

/**
 * One rename detaches a container permanently. If the scan cannot finish, this function therefore returns its previous
 * answer, or true.
 *
 * @param path an absolute path without symlinks
 */
export async function isMountSource(path: string, proc = '/proc', limitMs = MAX_SCAN_MS): Promise<boolean> {
  const endsAt = performance.now() + limitMs;
  const answer = await readdir(proc)
    .then((names) => runInSlices(scan(path, proc, names, endsAt)))
    .catch(() => undefined);
  if (answer !== undefined) keepNewest(previous, path, answer, MAX_REMEMBERED_FILES);
  return previous.get(path) ?? true;
}

function* scan(
  path: string,
  proc: string,
  names: readonly string[],
  endsAt: number,
): Steps<boolean | undefined> {
  const source = sourceOf(path, mountsOf(`${proc}/self`));
  if (source === undefined) return false;
  const seen = new Set<string>();
  for (const pid of names.filter((name) => /^\d+$/.test(name))) {
    yield;
    if (performance.now() >= endsAt) return undefined;
    // In the sandbox, the namespace of another process is unknown, but its mounts are readable.
    const namespace = tryOr(() => readlinkSync(`${proc}/${pid}/ns/mnt`), pid);
    if (seen.has(namespace)) continue;
    const mounts = mountsOf(`${proc}/${pid}`);
    if (mounts.includes(source)) return true;
    // A process in a chroot, such as HAProxy's worker, sees only some mounts of its namespace.
    if (/^(?:\S+ ){4}\/ /m.test(mounts)) seen.add(namespace);
  }
  return false;
}

/** Captures a path without a trailing slash: `/srv` in `/srv`, or nothing in `/`. */
const MOUNT_PATH = String.raw`(\S*?)\/?`;
/** Captures the device, the root and the mount point: `8:1`, `/srv` and `/mnt` in `36 25 8:1 /srv /mnt rw`. */
const MOUNT_LINE = new RegExp(String.raw`^\d+ \d+ (\S+) ${MOUNT_PATH} ${MOUNT_PATH} `, 'gm');

/** Names a file as `mountinfo` names the source of a mount: by its device, and its path inside that file system. */
function sourceOf(path: string, mounts: string): string | undefined {
  const escaped = path.replace(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  const holder = [...mounts.matchAll(MOUNT_LINE)]
    .map(([, device, root, at = '']) => ({ device, root, at }))
    .filter(({ at }) => escaped.startsWith(`${at}/`))
    .sort((a, b) => a.at.length - b.at.length)
    .at(-1);
  return holder && ` ${holder.device} ${holder.root}${escaped.slice(holder.at.length)} `;
}

function mountsOf(process: string): string {
  try {
    return readFileSync(`${process}/mountinfo`, 'utf8');
  } catch (error) {
    if (ABSENT.includes(codeOf(error))) return '';
    throw error;
  }
}
