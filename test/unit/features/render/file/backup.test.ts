import { expect, it } from 'vitest';
import { keepBackup, readBackup, unshareBackup } from '../../../../../src/features/render/file/backup.ts';
import { readTarget, withTarget } from '../../../../../src/features/render/file/target.ts';
import { put, scratch } from '../samples.ts';

const files = scratch();

it('keeps the backup through an in-place write if its link has another inode number, as on overlayfs', async () => {
  put(files.path('f'), 'good');
  await withTarget(files.path('f'), undefined, async (target) => {
    const known = readTarget(target);
    await keepBackup(target, known);
    await unshareBackup(target, { ...known, stats: { ...known.stats, ino: known.stats.ino + 1 } });
    put(files.path('f'), 'bad');
    expect(String(readBackup(target))).toBe('good');
  });
});
