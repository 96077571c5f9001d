import { chownSync, linkSync, mkdirSync, symlinkSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { needs } from '../../../../support/machine.ts';
import { host, outcomeOf, put, run, scratch, sh, spec, text } from '../samples.ts';

/** These tests run a renderer as root in a directory whose owner can create or replace files at any time. */

const files = scratch();
const STRANGER = 4711;

describe('a target in a directory of another user (skipped without root)', needs('root'), () => {
  function theirs(): string {
    mkdirSync(files.path('theirs'));
    mkdirSync(files.path('root'), { mode: 0o700 });
    put(files.path('root/f'), 'secret\n');
    chownSync(files.path('theirs'), STRANGER, STRANGER);
    return files.path('theirs/f');
  }
  const roots = (): string => text(files.path('root/f'));

  it('is written in its original directory, even if a symlink replaces that directory in the meantime', async () => {
    const target = theirs();
    put(target, 'old\n');
    const swap = `mv ${files.path('theirs')} ${files.path('moved')}; ln -s ${files.path('root')} ${files.path('theirs')}`;
    const commands = { check: sh(swap), reload: undefined, verify: undefined };
    expect(outcomeOf(await run(spec(target, { commands }), [host('a', 2)]))).toBe('replaced');
    expect([roots(), text(files.path('moved/f'))]).toEqual(['secret\n', '10.0.0.2 a\n']);
  });

  it('is not written through a hard link to a file owned by root', async () => {
    const target = theirs();
    linkSync(files.path('root/f'), target);
    await run(spec(target, { inPlace: true }), [host('a', 2)]);
    expect(roots()).toBe('secret\n');
  });

  it('does not trust a journal or an old version from that user', async () => {
    const target = theirs();
    put(target, 'old\n');
    for (const helper of ['journal', 'pending', 'old']) {
      const path = files.path(`theirs/.f.reeve-${helper}`);
      put(path, 'planted');
      chownSync(path, STRANGER, STRANGER);
    }
    const commands = { check: undefined, reload: undefined, verify: ['false'] };
    expect(outcomeOf(await run(spec(target, { commands }), [host('a', 2)]))).toBe('ERR_RENDER_ROLLED_BACK');
    expect(text(target)).toBe('old\n');
  });

  it('does not touch the targets of planted symlinks', async () => {
    const target = theirs();
    put(target, 'old\n');
    for (const helper of ['new', 'old', 'pending', 'journal', 'lock'])
      symlinkSync(files.path('root/f'), files.path(`theirs/.f.reeve-${helper}`));
    await run(spec(target, { inPlace: true }), [host('a', 2)]);
    expect(roots()).toBe('secret\n');
  });
});
