// Finds out whether a path is on a share (a network, FUSE or autofs mount) without accessing that share, which may hang.

import { lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { tryOr } from '../../base/try-or.ts';

/** The file system types of shares: `nfs4`, `cifs`, `fuse.sshfs`. */
const SHARE_TYPE =
  /^(?:nfs4?|cifs|smb3|ceph|9p|virtiofs|vboxsf|afs|lustre|gpfs|beegfs|ocfs2|gfs2|autofs|fuse.*)$/;

/** The fields of a line such as `36 25 0:52 / /mnt/data rw,relatime shared:1 - nfs4 server:/data rw`. */
const MOUNT_FIELDS = [
  String.raw`\d+`, // the mount's ID: `36`
  String.raw`(\d+)`, // the parent's ID: `25`
  String.raw`\S+`, // the device: `0:52`
  '[^ ]+', // the root inside the file system: `/`
  '([^ ]+)', // the mount point: `/mnt/data`
  '.*?', // the options and any optional fields: `rw,relatime shared:1`
  '-',
  String.raw`(\S+)`, // the type: `nfs4`
];
/** Captures the parent's ID, the mount point and the type. */
const MOUNT_LINE = new RegExp(`^${MOUNT_FIELDS.join(' ')}`, 'gm');

/** A host with many containers has thousands of mounts, so the runs of a burst use one reading. */
const MAX_MOUNTS_AGE_MS = 250;
const MAX_SYMLINKS = 40;

/** `\040`, which stands for a space in a mount point */
const OCTAL_ESCAPE = /\\(\d{3})/g;

/** Returns the mount points of the shares in the text of `/proc/self/mountinfo`. */
export function sharesIn(mountinfo: string): ReadonlySet<string> {
  const parents = new Map<string, string>();
  for (const [, parent = '', escaped = '', type = ''] of mountinfo.matchAll(MOUNT_LINE)) {
    const point = escaped.replace(OCTAL_ESCAPE, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
    // A later mount covers an earlier one, as a local disk covers its automount.
    for (const [share, itsParent] of parents)
      if (share === point || (itsParent === parent && share.startsWith(`${point}/`))) parents.delete(share);
    // The agent itself depends on the root file system, so no check would help.
    if (SHARE_TYPE.test(type) && point !== '/') parents.set(point, parent);
  }
  return new Set(parents.keys());
}

/** Follows the symlinks of an absolute path until it reaches a share. A path that cannot be resolved counts as local. */
export function isOnShare(path: string, shares: ReadonlySet<string>): boolean {
  const names = path.split('/');
  for (let at = '/', links = 0; names.length > 0 && links <= MAX_SYMLINKS;) {
    const next = join(at, names.shift() ?? '');
    if (shares.has(next)) return true;
    const target = tryOr(() => (lstatSync(next).isSymbolicLink() ? readlinkSync(next) : ''), undefined);
    if (target === undefined) return false;
    if (target === '') at = next;
    else {
      names.unshift(...target.split('/'));
      links += 1;
      if (isAbsolute(target)) at = '/';
    }
  }
  return false;
}

let latest: { readonly at: number; readonly table: string; readonly shares: ReadonlySet<string> } | undefined;

/** Parses the mount table only if it has changed, because that takes much longer than reading it. */
function currentShares(): ReadonlySet<string> {
  if (latest === undefined || performance.now() - latest.at > MAX_MOUNTS_AGE_MS) {
    const table = tryOr(() => readFileSync('/proc/self/mountinfo', 'utf8'), '');
    const shares = table === latest?.table ? latest.shares : sharesIn(table);
    latest = { at: performance.now(), table, shares };
  }
  return latest.shares;
}

/** Returns the absolute paths of those files that are on a share, including the directory to which they are relative. */
export function filesOnShares(files: readonly string[], directory?: string): readonly string[] {
  if (files.length === 0 && directory === undefined) return [];
  const shares = currentShares();
  if (shares.size === 0) return [];
  // The paths are not normalized, because `..` may follow a symlink.
  const below = (base: string, path: string): string => (isAbsolute(path) ? path : `${base}/${path}`);
  const cwd = tryOr(() => process.cwd(), '');
  const base = directory === undefined ? [] : [below(cwd, directory)];
  return [...base, ...files.map((file) => below(base[0] ?? cwd, file))].filter((path) =>
    isOnShare(path, shares),
  );
}
