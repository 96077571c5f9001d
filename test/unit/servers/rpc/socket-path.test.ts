import { chmodSync, lchownSync, mkdirSync, renameSync, statSync, symlinkSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  defaultSocketPath,
  networkNamespace,
  prepareSocketDirectory,
  shareSocket,
  socketCandidates,
} from '../../../../src/servers/rpc/socket-path.ts';
import { makePrivateDirectory } from '../../../../src/system/files/files.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { has, needs, OWN_GID, OWN_UID } from '../../../support/machine.ts';

const uid = OWN_UID;
const NAMESPACE = has('/proc') ? `-${networkNamespace()}` : '';
const NAME = `reeve-127.0.0.1-7373${NAMESPACE}.sock`;
const owner = { rpcAddress: '127.0.0.1:7373', env: {}, uid: 1234 };

let directory = '';
let servers: Server[] = [];
beforeEach(() => {
  directory = folderOfTest();
  servers = [];
});
afterEach(() => {
  for (const server of servers) server.close();
});

async function socketAt(path: string): Promise<string> {
  const server = createServer();
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return path;
}

describe('the default socket of an agent', () => {
  it.each([
    [
      'in its state directory',
      { ...owner, stateDir: '/var/lib/x', env: { RUNTIME_DIRECTORY: '/run/x' } },
      '/var/lib/x/rpc.sock',
    ],
    [
      'in the first runtime directory of systemd',
      { ...owner, env: { RUNTIME_DIRECTORY: '/run/x:/run/y' } },
      '/run/x/rpc.sock',
    ],
    [
      'in the runtime directory of the user',
      { ...owner, env: { XDG_RUNTIME_DIR: '/run/user/1' } },
      `/run/user/1/${NAME}`,
    ],
    [
      'under /run for root, so that no other user can create the path first',
      { ...owner, uid: 0 },
      `/run/reeve-0/${NAME}`,
    ],
    ['in a directory of the user under /tmp', owner, `/tmp/reeve-1234/${NAME}`],
    [
      'not in a relative runtime directory',
      { ...owner, env: { XDG_RUNTIME_DIR: 'x' } },
      `/tmp/reeve-1234/${NAME}`,
    ],
    [
      'named after an IPv6 address',
      { ...owner, rpcAddress: '[::1]:99' },
      `/tmp/reeve-1234/reeve-__1-99${NAMESPACE}.sock`,
    ],
    [
      'named without slashes',
      { ...owner, rpcAddress: '../../x:1' },
      `/tmp/reeve-1234/reeve-....x-1${NAMESPACE}.sock`,
    ],
    [
      'in a directory that the group can reach if an agent running as root shares it',
      { ...owner, uid: 0, shared: true, env: { XDG_RUNTIME_DIR: '/run/user/0' } },
      `/run/reeve-0/${NAME}`,
    ],
    [
      "in the runtime directory if it is shared, because systemd resets a state directory's group at each reload",
      { ...owner, shared: true, stateDir: '/var/lib/x', env: { RUNTIME_DIRECTORY: '/run/x' } },
      '/run/x/rpc.sock',
    ],
  ])('is %s', (_where, facts, expected) => {
    expect(defaultSocketPath(facts)).toBe(expected);
  });
});

describe('the directory of a socket', () => {
  it('is created with access only for its owner', async () => {
    await prepareSocketDirectory(join(directory, 'd', 's.sock'), uid, makePrivateDirectory);
    expect(statSync(join(directory, 'd')).mode & 0o777).toBe(0o700);
  });

  it('that other users can write to is refused', async () => {
    mkdirSync(join(directory, 'd'));
    chmodSync(join(directory, 'd'), 0o777);
    await expect(
      prepareSocketDirectory(join(directory, 'd', 's.sock'), uid, makePrivateDirectory),
    ).rejects.toThrow('other users must not have write access');
  });

  it('that was made with umask 002 is refused with the command that fixes it', async () => {
    chmodSync(directory, 0o775);
    await expect(
      prepareSocketDirectory(join(directory, 's.sock'), uid, makePrivateDirectory),
    ).rejects.toThrow(`run: chmod g-w ${directory}`);
  });

  it('may be reached through a symlink that its user or root owns, as with DynamicUser', async () => {
    mkdirSync(join(directory, 'private'), { mode: 0o700 });
    symlinkSync('private', join(directory, 'link'));
    const path = join(directory, 'link', NAME);
    await prepareSocketDirectory(path, uid, makePrivateDirectory);
    await socketAt(path);
    expect(socketCandidates({ XDG_RUNTIME_DIR: join(directory, 'link') }, uid)).toContain(path);
    chmodSync(join(directory, 'private'), 0o777);
    await expect(prepareSocketDirectory(path, uid, makePrivateDirectory)).rejects.toThrow(
      'other users must not have write access',
    );
  });

  it("is refused if it is reached through another user's symlink", needs('root'), async () => {
    mkdirSync(join(directory, 'd'), { mode: 0o700 });
    symlinkSync('d', join(directory, 'link'));
    lchownSync(join(directory, 'link'), 4711, 4711);
    await expect(
      prepareSocketDirectory(join(directory, 'link', 's.sock'), uid, makePrivateDirectory),
    ).rejects.toThrow('another user could have created');
  });

  it('that another user owns is refused', async () => {
    await expect(
      prepareSocketDirectory(join(directory, 's.sock'), uid + 1, makePrivateDirectory),
    ).rejects.toThrow('must be a directory');
  });
});

describe('a socket that a group may use', () => {
  it('lets the group traverse its directory, but not see anything else in it', async () => {
    const path = await socketAt(join(directory, 's.sock'));
    chmodSync(path, 0o600);
    chmodSync(directory, 0o700);
    shareSocket(path, OWN_GID, true);
    expect([directory, path].map((each) => statSync(each).mode & 0o777)).toEqual([0o710, 0o660]);
  });

  it('does not change a directory that all users can traverse', async () => {
    const path = await socketAt(join(directory, 's.sock'));
    chmodSync(directory, 0o701);
    shareSocket(path, OWN_GID, true);
    expect([directory, path].map((each) => statSync(each).mode & 0o777)).toEqual([0o701, 0o660]);
  });
});

describe('a client without an address', () => {
  it('finds the socket of an agent that runs as the same user', async () => {
    const path = await socketAt(join(directory, NAME));
    expect(socketCandidates({ XDG_RUNTIME_DIR: directory }, uid)[0]).toBe(path);
  });

  it('ignores a socket that another user owns or that is in a world-writable directory', async () => {
    await socketAt(join(directory, NAME));
    expect(socketCandidates({ XDG_RUNTIME_DIR: directory }, uid + 1)).not.toContain(join(directory, NAME));
    chmodSync(directory, 0o777);
    expect(socketCandidates({ XDG_RUNTIME_DIR: directory }, uid)).not.toContain(join(directory, NAME));
  });

  it('skips the socket of an agent in another network namespace', needs('/proc'), async () => {
    const path = join(directory, NAME);
    // A rename simulates another namespace: the kernel lists a socket only under the path that it was bound to.
    await socketAt(join(directory, 'elsewhere'));
    renameSync(join(directory, 'elsewhere'), path);
    expect(socketCandidates({ XDG_RUNTIME_DIR: directory }, uid)).not.toContain(path);
  });

  it('skips paths that are missing or are not sockets', () => {
    mkdirSync(join(directory, NAME));
    expect(
      socketCandidates({ XDG_RUNTIME_DIR: directory }, uid).filter((path) => path.startsWith(directory)),
    ).toEqual([]);
  });
});
