import { constants, type Stats } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import type { CommandRecord } from '../../../api/renderers.ts';
import { type FileState, isSameFile, removeIfThere } from '../../../system/files/files.ts';
import { HAS_DESCRIPTOR_NAMES } from '../../../system/files/safe-path.ts';
import { copyLabel } from '../../../system/files/selinux.ts';
import { runCommand } from './command.ts';
import type { Target } from './target.ts';

/**
 * The timeout for the `cp` command. The command copies only attributes, so copying is fast even for a large
 * file.
 */
const COPY_TIMEOUT_MS = 10_000;

/** A new version of the file that is ready to replace the target. */
export interface Staged {
  /** True if the staged file has the target's mode, owner and SELinux label, so it can replace the target. */
  readonly sameAttributes: boolean;
  /**
   * A warning that extended attributes may not have been copied, with the reason. Undefined if there is nothing to warn
   * about.
   */
  readonly warning: string | undefined;
}

/**
 * Writes the new version to a staging file next to the target. The staging file gets the target's mode, owner, extended
 * attributes and security context. `cp` and `chcon` (coreutils) copy the extended attributes and the security context,
 * because Node.js cannot copy them.
 */
export async function stage(
  target: Target,
  bytes: Uint8Array,
  known: FileState | undefined,
  mode: number,
  path: string | undefined,
): Promise<Staged> {
  await removeIfThere(target.staged);
  // Access the staged file only through this descriptor. The user who owns the directory could replace the staged file
  // with a link.
  const staged = await open(target.staged, 'wx+', 0o600);
  try {
    await staged.writeFile(bytes);
    if (known === undefined) {
      await staged.chmod(mode);
      await staged.sync();
      return { sameAttributes: true, warning: undefined };
    }
    // Without /proc, as on macOS, `cp` cannot copy the attributes. Writing the target in place preserves them.
    if (!HAS_DESCRIPTOR_NAMES) {
      await staged.sync();
      return { sameAttributes: false, warning: undefined };
    }
    const copied = await copyAttributes(target.file, known.stats, staged, path);
    const now = new Date();
    await staged.utimes(now, now);
    await staged.sync();
    const { stats } = known;
    const made = await staged.stat();
    const sameAttributes =
      !copied.lacksLabel && made.uid === stats.uid && made.gid === stats.gid && made.mode === stats.mode;
    const warning = copied.ok
      ? undefined
      : `cp could not copy all attributes: ${copied.outcome} ${copied.stderr}`;
    return { sameAttributes, warning: warning?.trim() };
  } finally {
    await staged.close();
  }
}

async function copyAttributes(
  from: string,
  known: Stats,
  to: FileHandle,
  path: string | undefined,
): Promise<CommandRecord & { readonly lacksLabel: boolean }> {
  // The file may have been replaced with a FIFO in the meantime.
  await using source = await open(from, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  // Copy attributes only from the file that was read. A substituted file could be setuid, or have an owner who must
  // not see the content.
  if (!isSameFile(await source.stat(), known)) throw new Error('another process has just replaced the file');
  const env = { PATH: path ?? '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' };
  const lacksLabel = !(await copyLabel(source, to, env));
  const copied = await runCommand({
    step: 'stage',
    argv: ['cp', '--attributes-only', '--preserve=all', '--', '/dev/fd/3', '/dev/fd/4'],
    descriptors: [source.fd, to.fd],
    env,
    timeoutMs: COPY_TIMEOUT_MS,
  });
  return { ...copied, lacksLabel };
}
