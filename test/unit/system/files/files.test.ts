import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { changeSocket } from '../../../../src/system/clients/socket-file.ts';
import {
  makePrivateDirectory,
  openToAppend,
  overwriteFile,
  readFile,
  readState,
  removeFile,
  removeIfThere,
  replaceFile,
} from '../../../../src/system/files/files.ts';
import { locate } from '../../../../src/system/files/safe-path.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { needs } from '../../../support/machine.ts';
import { stallSync } from '../../../support/stalled-sync.ts';
import { until } from '../../../support/until.ts';

const NOBODY = 65_534;

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

const path = (name: string) => join(directory, name);
const textOf = (name: string) => readFileSync(path(name), 'utf8');
const modeOf = (name: string) => statSync(path(name)).mode & 0o777;

describe('replacing a file', () => {
  it('leaves only the new file, which only its owner can read', async () => {
    await replaceFile(path('f'), 'one');
    await replaceFile(path('f'), 'two');
    expect(textOf('f')).toBe('two');
    expect(modeOf('f')).toBe(0o600);
    expect(readdirSync(directory)).toEqual(['f']);
  });

  it('leaves one complete version after concurrent writes', async () => {
    const contents = ['a', 'b', 'c'].map((letter) => letter.repeat(100_000));
    await Promise.all(contents.map((content) => replaceFile(path('f'), content)));
    expect(contents).toContain(textOf('f'));
    expect(readdirSync(directory)).toEqual(['f']);
  });

  it('removes the temporary files of crashed processes, but not of running processes', async () => {
    const temporary = (pid: number) => `.reeve-${pid}-00000000-0000-0000-0000-000000000000.tmp`;
    for (const pid of [process.pid, process.ppid, 2 ** 23]) writeFileSync(path(temporary(pid)), '');
    await replaceFile(path('f'), 'one');
    expect(readdirSync(directory).sort()).toEqual([temporary(process.ppid), 'f']);
  });

  it('leaves the old content if the signal aborts while the disk is stalled', async () => {
    writeFileSync(path('f'), 'old');
    const stop = new AbortController();
    const stall = await stallSync((file) => file.startsWith(directory));
    const replaced = replaceFile(path('f'), 'stale', undefined, stop.signal);
    await until(() => stall.count > 0);
    stop.abort();
    stall.resume();
    await expect(replaced).rejects.toThrow('aborted');
    expect([textOf('f'), readdirSync(directory)]).toEqual(['old', ['f']]);
  });

  it("preserves the file's mode and the symlinks to the file", async () => {
    mkdirSync(path('below'));
    writeFileSync(path('real'), 'old', { mode: 0o640 });
    symlinkSync('../real', path('below/link'));
    symlinkSync(path('below'), path('other'));
    await replaceFile(path('other/link'), 'new');
    expect(textOf('real')).toBe('new');
    expect(modeOf('real')).toBe(0o640);
    expect(readdirSync(path('below'))).toEqual(['link']);
    expect(lstatSync(path('below/link')).isSymbolicLink()).toBe(true);
  });

  it('reports a path that is not a regular file, without blocking on it', async () => {
    mkdirSync(path('d'));
    await expect(replaceFile(path('d'), '')).rejects.toThrow('not a regular file');
    await expect(replaceFile(path('no/f'), '')).rejects.toThrow(`${path('no')} does not exist`);
    symlinkSync('loop', path('loop'));
    await expect(replaceFile(path('loop'), '')).rejects.toThrow('more than 40 levels of symlinks');
  });

  it('does not read a file over the size limit', () => {
    writeFileSync(path('f'), '');
    truncateSync(path('f'), 2 ** 40);
    expect(() => readFile(path('f'))).toThrow(expect.objectContaining({ code: 'ERR_FILE_KIND' }));
    const place = locate(path('f'));
    expect(() => readState(place)).toThrow('larger than 268435456 bytes');
    place.close();
  });

  it('uses the original directory even if that directory is replaced in the meantime', needs('/proc'), () => {
    mkdirSync(path('d'));
    const place = locate(path('d/f'));
    renameSync(path('d'), path('moved'));
    mkdirSync(path('d'));
    writeFileSync(place.at(), 'here');
    place.close();
    expect(textOf('moved/f')).toBe('here');
  });
});

describe('removing a file', () => {
  it('succeeds if the file is missing, and does not remove the target of a symlink', async () => {
    writeFileSync(path('real'), '');
    symlinkSync('real', path('link'));
    for (const name of ['link', 'link', 'no/f']) await removeFile(path(name));
    expect(readdirSync(directory)).toEqual(['real']);
  });
});

describe('overwriting a file', () => {
  it('leaves exactly the new content, whether the file shrinks or grows', async () => {
    writeFileSync(path('f'), 'some text');
    const place = locate(path('f'));
    const known = statSync(path('f'));
    await overwriteFile(place, Buffer.from('less'), known);
    expect(textOf('f')).toBe('less');
    await overwriteFile(place, Buffer.from('more than that'), known);
    expect(textOf('f')).toBe('more than that');
    expect(readState(place)?.bytes.toString()).toBe('more than that');
    // The content must not leak to an attacker who has replaced the file.
    renameSync(path('f'), path('g'));
    writeFileSync(path('f'), 'a trap');
    await expect(overwriteFile(place, Buffer.from('secret'), known)).rejects.toThrow(
      'has just replaced the file',
    );
    expect(textOf('f')).toBe('a trap');
    place.close();
  });
});

describe('root in a directory of another user', needs('root'), () => {
  beforeEach(() => {
    chmodSync(directory, 0o755);
    mkdirSync(path('theirs'));
    chownSync(path('theirs'), NOBODY, NOBODY);
    writeFileSync(path('secret'), 'of root');
  });
  afterEach(() => {
    expect(textOf('secret')).toBe('of root');
  });

  it('preserves the owner of a file that it replaces', async () => {
    writeFileSync(path('theirs/f'), 'old');
    chownSync(path('theirs/f'), NOBODY, NOBODY);
    await replaceFile(path('theirs/f'), 'new');
    expect(textOf('theirs/f')).toBe('new');
    expect(statSync(path('theirs/f')).uid).toBe(NOBODY);
  });

  it('does not leak a secret to a user who planted a file there', async () => {
    writeFileSync(path('theirs/keys'), 'old', { mode: 0o600 });
    chownSync(path('theirs/keys'), NOBODY, NOBODY);
    await expect(openToAppend(path('theirs/keys'))).rejects.toThrow('belongs to another user');
    await replaceFile(path('theirs/keys'), 'new', 0o600);
    expect([textOf('theirs/keys'), statSync(path('theirs/keys')).uid]).toEqual(['new', 0]);
    const file = await openToAppend(path('theirs/keys'));
    await file.appendFile('er');
    await file.close();
    expect(textOf('theirs/keys')).toBe('newer');
  });

  it.each([
    ['a symlink', () => symlinkSync(path('secret'), path('theirs/f'))],
    ['a hard link', () => linkSync(path('secret'), path('theirs/f'))],
    ['a pipe', () => execFileSync('mkfifo', [path('theirs/f')])],
  ])('refuses to append to %s', async (_what, plant) => {
    plant();
    await expect(openToAppend(path('theirs/f'))).rejects.toThrow();
  });

  it('does not change a file that has replaced a socket', () => {
    symlinkSync(path('secret'), path('theirs/s'));
    const { mode, gid } = statSync(path('secret'));
    expect(() => changeSocket(path('theirs/s'), { mode: 0o666, gid: NOBODY })).toThrow('no longer a socket');
    expect(statSync(path('secret'))).toMatchObject({ mode, gid });
  });

  it.each([
    ['to a file', () => symlinkSync(path('secret'), path('theirs/f')), 'theirs/f'],
    ['to a directory', () => symlinkSync(directory, path('theirs/d')), 'theirs/d/secret'],
  ])('does not follow a symlink %s', async (_title, plant, name) => {
    plant();
    await expect(replaceFile(path(name), 'new')).rejects.toThrow('another user could have created');
  });

  it("does not write to a file that may be a hard link to one of root's files", async () => {
    linkSync(path('secret'), path('theirs/f'));
    const place = locate(path('theirs/f'));
    await expect(overwriteFile(place, Buffer.from('new'), statSync(place.at()))).rejects.toThrow(
      'has another hard link',
    );
    place.close();
    await replaceFile(path('theirs/f'), 'new');
  });

  it('follows only its own symlinks in a directory like /tmp', async () => {
    mkdirSync(path('tmp'));
    chmodSync(path('tmp'), 0o1777);
    writeFileSync(path('real'), 'old');
    symlinkSync(path('real'), path('tmp/own'));
    await replaceFile(path('tmp/own'), 'new');
    expect(textOf('real')).toBe('new');
    chmodSync(path('tmp'), 0o777);
    await expect(replaceFile(path('tmp/own'), 'newer')).rejects.toThrow('another user could have created');
  });
});

describe('a private directory', () => {
  it('is created with its parents and mode 0700, and may already exist', async () => {
    await makePrivateDirectory(path('a/b/c'));
    await makePrivateDirectory(path('a/b/c'));
    expect(['a', 'a/b', 'a/b/c'].map(modeOf)).toEqual([0o700, 0o700, 0o700]);
  });

  it('that cannot be created is reported with the system error', needs('/proc'), async () => {
    await expect(makePrivateDirectory('/proc/self/a/b')).rejects.toThrow('ENOENT');
    writeFileSync(path('f'), '');
    await expect(makePrivateDirectory(path('f/a'))).rejects.toThrow('not a directory');
  });

  it("is not created through another user's symlink", needs('root'), async () => {
    mkdirSync(path('theirs'));
    mkdirSync(path('of-root'));
    symlinkSync(path('of-root'), path('theirs/render'));
    chownSync(path('theirs'), NOBODY, NOBODY);
    await expect(makePrivateDirectory(path('theirs/render/hosts'))).rejects.toThrow('is a symlink');
    expect(readdirSync(path('of-root'))).toEqual([]);
  });
});

describe('a world-writable directory used by root', needs('root'), () => {
  const planted = (name: string, make: (at: string) => void): string => {
    chmodSync(directory, 0o1777);
    make(path(name));
    lchownSync(path(name), NOBODY, NOBODY);
    return path(name);
  };

  it('does not trust files of other users, or files inside their directories', () => {
    const refused = /^user 65534 can change it.*; run: chown root /;
    expect(() => readFile(planted('f', (at) => writeFileSync(at, 'lies')))).toThrow(refused);
    const within = planted('d', (at) => {
      mkdirSync(at);
      writeFileSync(join(at, 'f'), 'lies');
    });
    expect(() => readFile(join(within, 'f'))).toThrow(refused);
  });

  it("may contain directories with the names of reeve's helper files, which are moved aside", async () => {
    const at = planted('helper', (made) => mkdirSync(made));
    writeFileSync(join(at, 'so that it cannot be removed'), '');
    await removeIfThere(at);
    expect(readdirSync(directory)).toEqual([expect.stringMatching(/^helper\../)]);
  });

  it("allows reading root's own files, and files elsewhere that root or a chosen user owns", () => {
    chmodSync(directory, 0o1777);
    writeFileSync(path('f'), 'ours');
    expect(readFile(path('f'))?.bytes.toString()).toBe('ours');
    chmodSync(directory, 0o755);
    chownSync(path('f'), NOBODY, NOBODY);
    expect(readFile(path('f'))?.bytes.toString()).toBe('ours');
  });
});
