import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { ownerNotes, refuseOtherWriters } from '../../../../../src/agent/config/read/permissions.ts';
import { noteText } from '../../../../../src/base/notes.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { needs } from '../../../../support/machine.ts';

let folder = '';
let file = '';
beforeEach(() => {
  folder = folderOfTest();
  mkdirSync(join(folder, 'conf'), { mode: 0o755 });
  file = join(folder, 'conf/agent.json');
  writeFileSync(file, '{}');
});

describe('the configuration of an agent running as root', needs('root'), () => {
  it.each([
    [0o644, 0, false],
    [0o664, 0, false],
    [0o664, 100, true],
    [0o646, 0, true],
  ])('with mode %o and group %i is refused: %s', (mode, gid, refused) => {
    chownSync(file, 0, gid);
    chmodSync(file, mode);
    const check = (): void => refuseOtherWriters(file);
    if (refused) expect(check).toThrow(`run: chmod go-w ${file}`);
    else expect(check).not.toThrow();
  });

  it('is rejected in a directory where any user can replace it', () => {
    chmodSync(join(folder, 'conf'), 0o777);
    expect(() => refuseOtherWriters(file)).toThrow(`run: chmod go-w ${join(folder, 'conf')}`);
  });

  it('may be a device or a pipe, because neither stores content for the next reload', () => {
    expect(() => refuseOtherWriters('/dev/null')).not.toThrow();
  });

  it('causes a warning if another user owns the file or a parent directory', () => {
    expect(ownerNotes([file]).map(noteText)).toEqual([]);
    chownSync(join(folder, 'conf'), 4711, 4711);
    expect(ownerNotes([file]).map(noteText)).toEqual([
      `Warning: user 4711 can change '${file}' through '${join(folder, 'conf')}', and can therefore run handlers as root`,
    ]);
    chownSync(join(folder, 'conf'), 0, 0);
    chmodSync(folder, 0o777);
    expect(ownerNotes([file]).map(noteText)[0]).toContain('every user can change');
  });
});
