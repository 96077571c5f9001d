import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, mkdtempSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type TestOptions, TestRunner } from 'vitest';
import { removeFolder } from './remove-folder.ts';

/** Detects the capabilities of this machine, and skips the tests whose requirements are not met. */

declare module 'vitest' {
  interface TaskMeta {
    /** The unmet requirement that caused the test to be skipped. */
    lacks?: string;
  }
}

export const OWN_UID = process.getuid?.() ?? -1;
export const OWN_GID = process.getgid?.() ?? -1;
/** A user who is neither root nor the user who runs the tests. */
export const FOREIGN_UID = OWN_UID + 1_000;

/** Searches the PATH and `/usr/sbin`, which Debian leaves out of an ordinary user's PATH. */
export function programPath(name: string): string | undefined {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin'];
  return folders.map((folder) => join(folder, name)).find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function canListen(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().on('error', () => resolve(false));
    server.listen(0, host, () => server.close(() => resolve(true)));
  });
}

/** True if the script succeeds in an empty temporary folder. */
function succeeds(script: string): boolean {
  const cwd = mkdtempSync(join(tmpdir(), 'reeve-probe-'));
  const { status } = spawnSync('sh', ['-c', script], { cwd });
  removeFolder(cwd);
  return status === 0;
}

const [hasIpv6, hasLoopbackRange] = await Promise.all([canListen('::1'), canListen('127.0.0.2')]);

/** Returns a test file's preferred loopback address, or 127.0.0.1 if the machine has no other loopback address. */
export function loopback(preferred: string): string {
  return hasLoopbackRange ? preferred : '127.0.0.1';
}

const FEATURES = {
  root: () => OWN_UID === 0,
  IPv6: () => hasIpv6,
  '127.0.0.0/8': () => hasLoopbackRange,
  Linux: () => process.platform === 'linux',
  '/proc': () => existsSync('/proc/self/fd'),
  '/dev/fd': () => existsSync('/dev/fd'),
  'extended attributes': () => succeeds('setfattr -n user.reeve -v x .'),
  // Without SELinux, root can store a label like any other attribute.
  'SELinux labels': () => succeeds('chcon system_u:object_r:net_conf_t:s0 .'),
  'mount namespaces': () => OWN_UID === 0 && succeeds('unshare -m mount --bind . .'),
  FUSE: () =>
    succeeds('unshare -m mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 share . 7<>/dev/fuse'),
  // A directory's mode does not prevent root from writing.
  'read-only directories': () => OWN_UID !== 0 || succeeds('chattr +i . && chattr -i .'),
};

type Need = keyof typeof FEATURES | { readonly program: string };

export function has(need: Need): boolean {
  return typeof need === 'string' ? FEATURES[need]() : programPath(need.program) !== undefined;
}

function firstLacking(all: readonly Need[]): string | undefined {
  const need = all.find((each) => !has(each));
  return typeof need === 'object' ? `the program ${need.program}` : need;
}

/** Returns options that skip a test or suite if a requirement is not met: `it('…', needs('IPv6'), () => …)`. */
export function needs(...all: readonly Need[]): TestOptions {
  const lacks = firstLacking(all);
  return lacks === undefined ? {} : { skip: true, meta: { lacks } };
}

/** Like `needs`, but skips the running test. Use it in a fixture, or for one row of a table. */
export function skipWithout(...all: readonly Need[]): void {
  const lacks = firstLacking(all);
  if (lacks === undefined) return;
  const current = TestRunner.getCurrentTest();
  if (current === undefined) throw new Error(`This machine lacks ${lacks}. Outside a test, use needs().`);
  current.meta.lacks = lacks;
  current.context.skip();
}
