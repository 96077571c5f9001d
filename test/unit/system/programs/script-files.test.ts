import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { diagnoseCommand } from '../../../../src/system/programs/script-diagnostics.ts';
import { foreignWriters, refuseForeignProgram } from '../../../../src/system/programs/script-files.ts';
import { needs } from '../../../support/machine.ts';
import { removeFolder } from '../../../support/remove-folder.ts';

const STRANGER = 4711;

let folder = '';
let script = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'script-files-'));
  const made = folder;
  onTestFinished(() => removeFolder(made));
  mkdirSync(join(folder, 'bin'), { mode: 0o755 });
  script = join(folder, 'bin', 'h.sh');
  writeFileSync(script, '#!/bin/sh\n', { mode: 0o755 });
});

describe('a program of an agent that runs as root', needs('root'), () => {
  const line = (text: string): string[] => ['/bin/sh', '-c', text.replaceAll('SCRIPT', script)];
  const refusal = (argv: readonly string[], user?: number): string => {
    try {
      refuseForeignProgram(argv, undefined, user);
      return '';
    } catch (error) {
      return String(error).replaceAll(folder, 'DIR');
    }
  };

  it('runs if only root can change it', () => {
    expect(refusal(line('SCRIPT'))).toBe('');
    expect(refusal([script])).toBe('');
  });

  it.each<[string, () => void, string]>([
    [
      'if it is group-writable',
      () => {
        chownSync(script, 0, STRANGER);
        chmodSync(script, 0o775);
      },
      `because group ${STRANGER} can change the file; run: chmod go-w DIR/bin/h.sh`,
    ],
    [
      'if it is world-writable',
      () => chmodSync(script, 0o777),
      'because every user can change the file; run: chmod go-w DIR/bin/h.sh',
    ],
    [
      'in a world-writable directory',
      () => chmodSync(join(folder, 'bin'), 0o777),
      "because every user can change the file through 'DIR/bin'; run: chmod go-w DIR/bin",
    ],
  ])('is refused %s, even after an earlier run, until the permissions are fixed', (_what, open, why) => {
    expect(refusal(line('SCRIPT --now'))).toBe('');
    open();
    expect(refusal(line('SCRIPT --now'))).toContain(`'DIR/bin/h.sh' is not run as root, ${why}`);
    for (const path of [script, join(folder, 'bin')]) {
      chownSync(path, 0, 0);
      chmodSync(path, 0o755);
    }
    expect(refusal(line('SCRIPT --now'))).toBe('');
  });

  it('may be in a sticky directory like /tmp', () => {
    chmodSync(join(folder, 'bin'), 0o1777);
    expect(refusal([script])).toBe('');
  });

  it("is refused behind a symlink that any user could have made, and is reported behind another user's symlink", () => {
    const shared = join(folder, 'shared');
    const link = join(shared, 'link');
    mkdirSync(shared);
    symlinkSync(script, link);
    lchownSync(link, STRANGER, STRANGER);
    expect(refusal([link])).toBe('');
    expect(foreignWriters([link])).toEqual([expect.stringContaining(`run: chown -h root ${link}`)]);
    chmodSync(shared, 0o777);
    expect(refusal([link])).toContain("every user can change the file through 'DIR/shared'");
  });

  it('is refused if another user created its directory first in a sticky directory like /tmp', () => {
    const shared = join(folder, 'shared');
    const made = join(shared, 'hooks');
    mkdirSync(made, { recursive: true });
    chmodSync(shared, 0o1777);
    writeFileSync(join(made, 'h.sh'), '#!/bin/sh\n', { mode: 0o755 });
    expect(refusal([join(made, 'h.sh')])).toBe('');
    chownSync(made, STRANGER, STRANGER);
    expect(refusal([join(made, 'h.sh')])).toContain(
      `user ${STRANGER} can change the file through 'DIR/shared/hooks'; run: chown root DIR/shared/hooks`,
    );
    // The owner of the directory is trusted if that user started the agent with sudo.
    vi.stubEnv('SUDO_UID', `${STRANGER}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    writeFileSync(join(made, 'other.sh'), '#!/bin/sh\n', { mode: 0o755 });
    expect(refusal([join(made, 'other.sh')])).toBe('');
  });

  it.each([
    'SCRIPT',
    'A=1 exec SCRIPT >/dev/null',
    '"SCRIPT" now',
    'SCRIPT; true',
    'bash -e SCRIPT',
    '/usr/bin/python3 SCRIPT',
  ])('is found in the line %j', (text) => {
    chmodSync(script, 0o777);
    expect(refusal(line(text))).toContain('is not run as root');
  });

  it.each(['sh /dev/stdin <SCRIPT', 'cat SCRIPT', 'echo now', '/bin/true SCRIPT', 'no-such-program', ''])(
    'is not confused with a file that the command only reads, as in %j',
    (text) => {
      chmodSync(script, 0o777);
      expect(refusal(line(text))).toBe('');
    },
  );

  it("may belong to another user and that user's own group, which is reported", () => {
    chownSync(script, STRANGER, STRANGER);
    chmodSync(script, 0o775);
    expect(refusal([script])).toBe('');
    expect(foreignWriters([script])).toEqual([
      expect.stringContaining(`user ${STRANGER} can change the file; if that access is not intended`),
    ]);
    expect(foreignWriters([script], undefined, STRANGER)).toEqual([]);
    chmodSync(script, 0o777);
    expect(refusal([script], STRANGER)).toContain('every user can change the file');
  });
});

describe('a script', () => {
  it.each([
    ['a file on the PATH', 'no-such-program'],
    ['a symlink loop', 'cat LOOP'],
    ['a path below a regular file', 'ls SCRIPT/below'],
    ['an overlong file name', `echo /${'a'.repeat(300)}`],
  ])('runs with %s, which is left to its shell to resolve', (_what, text) => {
    const loop = join(folder, 'loop');
    symlinkSync(loop, loop);
    const line = text.replace('LOOP', loop).replace('SCRIPT', script);
    const path = [script, loop, join(folder, 'bin')].join(':');
    expect(() => refuseForeignProgram(['/bin/sh', '-c', line.replace(/^(cat|ls|echo) /, '')])).not.toThrow();
    expect(diagnoseCommand(line, 127, { path })).toBeUndefined();
  });

  it('runs if the working directory has been removed', () => {
    const gone = vi.spyOn(process, 'cwd').mockImplementation(() => {
      throw new Error('ENOENT: no such file or directory, uv_cwd');
    });
    onTestFinished(() => gone.mockRestore());
    expect(() => refuseForeignProgram(['/bin/sh', '-c', 'perl -pe s/a/b/'])).not.toThrow();
  });

  it('receives everything written to a named pipe, because reeve does not read from it', () => {
    const pipe = join(folder, 'pipe');
    execFileSync('mkfifo', [pipe]);
    const end = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
    try {
      writeSync(end, 'for the script');
      expect(diagnoseCommand(`cat ${pipe}`, 127)).toBeUndefined();
      expect(readSync(end, Buffer.alloc(64))).toBe(14);
    } finally {
      closeSync(end);
    }
  });
});
