import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { recover, writeInPlace } from '../../../../../src/features/render/file/in-place.ts';
import { openTarget } from '../../../../../src/features/render/file/target.ts';
import { overwriteFile } from '../../../../../src/system/files/files.ts';
import { put, scratch, text } from '../samples.ts';

const files = scratch();
const latin1 = (content: string) => Buffer.from(content, 'latin1');

/** A file that holds `now`, with the journal that a write of `before` → `after` would have left. */
async function interrupted(before: string, after: string, now: string) {
  const paths = await openTarget(files.path('f'));
  put(paths.file, before);
  // A journal is left by a write that cannot finish: its file is gone.
  rmSync(paths.file);
  await expect(writeInPlace(paths, latin1(before), latin1(after))).rejects.toThrow('ENOENT');
  put(paths.file, now);
  return paths;
}

describe('a write in place', () => {
  it('leaves the new content, the same file and no journal', async () => {
    const paths = await openTarget(files.path('f'));
    put(paths.file, 'a long old content');
    await writeInPlace(paths, latin1('a long old content'), latin1('new'));
    expect([text(paths.file), readdirSync(dirname(paths.file))]).toEqual(['new', ['f']]);
  });

  it.each([
    ['had not begun', 'old', 'undone', 'old'],
    ['was done', 'newer', 'whole', 'newer'],
    ['was torn', 'ned', 'completed', 'newer'],
    ['was torn before its cut', 'newer', 'whole', 'newer'],
    ['met zeros after a power cut', 'n\0\0', 'completed', 'newer'],
  ])('that %s is detected from its journal', async (_title, now, outcome, then) => {
    const paths = await interrupted('old', 'newer', now);
    expect([await recover(paths), text(paths.file)]).toEqual([outcome, then]);
    expect(existsSync(paths.journal)).toBe(false);
    expect(await recover(paths)).toBe('none');
  });

  it('shows empty lines instead of the old end until the truncation, unlike a write of a state file', async () => {
    const paths = await openTarget(files.path('f'));
    put(paths.file, 'longer');
    const handle = await open(paths.file);
    await handle.close();
    const seen = [];
    const { truncate } = handle;
    const spy = vi.spyOn(Object.getPrototypeOf(handle), 'truncate').mockImplementation(function (length) {
      seen.push(text(paths.file));
      return truncate.call(this, length);
    });
    onTestFinished(() => spy.mockRestore());
    await writeInPlace(paths, latin1('longer'), latin1('new'));
    await overwriteFile(paths.place, latin1('f'), statSync(paths.file));
    expect(seen).toEqual(['new\n\n\n', 'few']);
  });

  it.each([
    ['write', 'longer', 'new', 'new\n\n\n'],
    ['rollback', 'old', 'longer', 'old\n\n'],
  ])('is completed after a crash that left the padding of its %s', async (_title, before, after, now) => {
    const paths = await interrupted(before, after, now);
    expect([await recover(paths), text(paths.file)]).toEqual(['completed', after]);
  });

  it('whose file was changed by others since is left alone, and its journal put aside', async () => {
    const paths = await interrupted('old', 'newer', 'theirs');
    expect([await recover(paths), text(paths.file)]).toEqual(['foreign', 'theirs']);
    expect(text(`${paths.journal}-aside`)).toContain('newer');
  });

  it('is whole or undone after any interruption: at each byte, before and after the cut', async () => {
    const content = fc.string({ unit: fc.constantFrom('a', 'b', '\n', '\xff'), maxLength: 12 });
    await fc.assert(
      fc.property(content, content, fc.nat(), async (before, after, at) => {
        const cut = at % (after.length + 1);
        const torn = after.slice(0, cut) + before.slice(cut);
        const paths = await interrupted(before, after, torn);
        await recover(paths);
        expect([before, after]).toContain(text(paths.file));
      }),
      { numRuns: 50 },
    );
  });

  it('reports a journal with a newer format, and leaves it untouched', async () => {
    const paths = await openTarget(files.path('f'));
    put(paths.file, 'old');
    put(paths.journal, 'reeve-journal-2 x\n');
    await expect(recover(paths)).rejects.toThrow(/has the newer format 'reeve-journal-2'/);
    expect([text(paths.file), text(paths.journal)]).toEqual(['old', 'reeve-journal-2 x\n']);
  });

  it('rejects an invalid journal and changes nothing', async () => {
    const paths = await openTarget(files.path('f'));
    put(paths.file, 'old');
    for (const journal of ['', 'x', 'reeve-journal-1 1 1 abc\nab', 'reeve-journal-1 9 9 abc\nab']) {
      put(paths.journal, journal);
      await expect(recover(paths)).rejects.toThrow(expect.objectContaining({ code: 'ERR_RENDER_JOURNAL' }));
      expect([text(paths.file), text(paths.journal)]).toEqual(['old', journal]);
    }
  });
});
