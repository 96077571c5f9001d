import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isMountSource } from '../../../../src/system/files/bind-mounts.ts';
import { folderOfTest } from '../../../support/folder.ts';

const mount = (device, root, at) => `30 20 ${device} ${root} ${at} rw - ext4 /dev/sda rw\n`;
const HOST = mount('8:1', '/', '/') + mount('8:2', '/@srv', '/srv');
const CONTAINER = mount('0:50', '/', '/');

/** Creates a /proc with one process for each `[namespace, mounts]`. */
function procWith(...processes) {
  const proc = join(folderOfTest(), `proc${Math.random()}`);
  for (const [index, [namespace, mounts]] of [['host', HOST], ...processes].entries()) {
    const folder = join(proc, index === 0 ? 'self' : String(index));
    mkdirSync(join(folder, 'ns'), { recursive: true });
    if (namespace !== undefined) symlinkSync(namespace, join(folder, 'ns/mnt'));
    if (mounts !== undefined) writeFileSync(join(folder, 'mountinfo'), mounts);
  }
  return proc;
}

it.each([
  ['/etc/hosts', mount('8:1', '/etc/hosts', '/etc/hosts'), true],
  ['/srv/my lb.cfg', mount('8:2', '/@srv/my\\040lb.cfg', '/lb.cfg'), true],
  ['/etc/hosts', mount('8:1', '/etc', '/etc'), false],
  ['/etc/hosts', mount('8:2', '/etc/hosts', '/etc/hosts'), false],
  ['/etc/hosts', mount('8:1', '/etc/hosts.allow', '/etc/hosts'), false],
  ['/etc/hosts', mount('8:1', '/etc/hosts//deleted', '/etc/hosts'), false],
])('%s with the mount %j is a source: %s', async (path, line, expected) => {
  expect(await isMountSource(path, procWith(['host', HOST], ['c', CONTAINER + line]))).toBe(expected);
});

const MOUNTED = CONTAINER + mount('8:1', '/f', '/f');

it.each([
  [
    'reads a namespace only once',
    [
      ['c', CONTAINER],
      ['c', MOUNTED],
    ],
    false,
  ],
  [
    'reads a namespace again after a process in a chroot',
    [
      ['c', ''],
      ['c', MOUNTED],
    ],
    true,
  ],
  [
    'reads each process if namespaces are hidden',
    [
      [undefined, CONTAINER],
      [undefined, MOUNTED],
    ],
    true,
  ],
  ['skips a process that has exited', [[undefined, undefined]], false],
])('%s', async (_title, processes, expected) => {
  expect(await isMountSource('/f', procWith(...processes))).toBe(expected);
});

it('assumes a mount if the first scan does not finish, and later repeats the last answer', async () => {
  const proc = procWith(['c', CONTAINER]);
  const answers = [];
  for (const limitMs of [0, 60_000, 0]) answers.push(await isMountSource('/slow', proc, limitMs));
  expect(answers).toEqual([true, false, false]);
});

it('assumes a mount if a read fails', async () => {
  const proc = procWith(['c', undefined]);
  mkdirSync(join(proc, '1/mountinfo'));
  expect(await isMountSource('/unreadable', proc)).toBe(true);
});
