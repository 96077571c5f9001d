import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { isOnShare, sharesIn } from '../../../../src/system/files/share-mounts.ts';
import { folderOfTest } from '../../../support/folder.ts';

/** The IDs of the mounts count from 1. */
function mountinfo(mounts: readonly (readonly [parent: number, point: string, type: string])[]): string {
  return mounts
    .map(
      ([parent, point, type], at) => `${at + 1} ${parent} 0:${at} / ${point} rw shared:1 - ${type} a:/b rw\n`,
    )
    .join('');
}

describe('sharesIn', () => {
  it.each(['nfs', 'nfs4', 'cifs', 'autofs', 'fuse', 'fuse.sshfs', 'fuseblk'])('lists a %s mount', (type) => {
    expect([...sharesIn(mountinfo([[0, '/mnt', type]]))]).toEqual(['/mnt']);
  });

  // biome-ignore format: one mount table per line
  it.each([
    ['omits local file systems', [[0, '/', 'ext4'], [1, '/run', 'tmpfs'], [1, '/proc/fs/nfsd', 'nfsd']], []],
    ['omits a root file system on a share', [[0, '/', 'nfs4']], []],
    ['decodes escaped names', [[0, '/a\\040b\\011c\\134040', 'nfs']], ['/a b\tc\\040']],
    ['keeps a name with other spaces', [[0, '/a\u00a0b', 'nfs']], ['/a\u00a0b']],
    ['omits an automount that a local disk covers', [[0, '/boot', 'autofs'], [1, '/boot', 'vfat']], []],
    ['lists a share that covers a local disk', [[0, '/srv', 'ext4'], [1, '/srv', 'nfs']], ['/srv']],
    ['omits a share below a later mount', [[0, '/mnt/a', 'nfs'], [0, '/mnt', 'tmpfs']], []],
    ['lists a share beside a later mount', [[0, '/mnt2/a', 'nfs'], [0, '/mnt', 'tmpfs']], ['/mnt2/a']],
    ['lists a share that precedes its parent', [[2, '/mnt/a', 'nfs'], [0, '/mnt', 'tmpfs']], ['/mnt/a']],
  ])('%s', (_title, mounts, shares) => {
    expect([...sharesIn(mountinfo(mounts))]).toEqual(shares);
  });
});

describe('isOnShare', () => {
  it.each([
    ['share', true],
    ['share/a/b', true],
    ['absolute/a', true],
    ['local/relative/a', true],
    ['deep/../../share/a', true],
    ['local/a', false],
    ['share2/a', false],
    ['missing/../share', false],
    ['loop/a', false],
  ])('of %s is %s', (path, expected) => {
    const folder = realpathSync(folderOfTest());
    mkdirSync(join(folder, 'local/deep'), { recursive: true });
    // The mount point does not exist, so any access to it would make the path count as local.
    symlinkSync(join(folder, 'share'), join(folder, 'absolute'));
    symlinkSync('../absolute', join(folder, 'local/relative'));
    symlinkSync('local/deep', join(folder, 'deep'));
    symlinkSync('loop', join(folder, 'loop'));
    expect(isOnShare(`${folder}/${path}`, new Set([join(folder, 'share')]))).toBe(expected);
  });

  it('is false for the root directory', () => {
    expect(isOnShare('/', new Set(['/mnt']))).toBe(false);
  });
});
