import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { refuseAbsentMember } from '../../../../src/setup/former-cluster/absent-member.ts';
import type { Host } from '../../../../src/setup/host/host.ts';
import { hasPlainFile } from '../../../../src/system/systemd/installed-unit.ts';
import { folderOfTest } from '../../../support/folder.ts';

vi.mock('../../../../src/system/systemd/installed-unit.ts', async (original: () => Promise<object>) => ({
  ...(await original()),
  hasPlainFile: vi.fn(),
}));

const PEERS = [{ name: 'lb', address: { ip: '10.0.0.1', port: 7946 } }];

/** A stopped packaged service that has saved peers, and no key. */
function hostWith(saved: object, isPlain: boolean): Host {
  const folder = folderOfTest();
  writeFileSync(join(folder, 'peers.json'), JSON.stringify({ peers: PEERS, ...saved }));
  vi.mocked(hasPlainFile).mockReturnValue(isPlain);
  const values = { state_dir: folder, keyring_file: '', retry_join: [], start_join: [] };
  return {
    config: { isPackaged: true, nodeName: 'web1', label: '', values },
    launch: { workingDirectory: '/' },
  } as unknown as Host;
}

it('lets a closed host that has lost its key join again', async () => {
  const host = hostWith({ hasPlainRule: true }, false);
  await expect(refuseAbsentMember(host, undefined, 'join')).resolves.toBeUndefined();
});

it.each([
  ['init', 'a closed host', { hasPlainRule: true }, false],
  ['join', 'a plain member', { hasPlainRule: true }, true],
  ['join', 'a plain member that has not started since its upgrade', {}, false],
] as const)('refuses %s on %s', async (command, _what, saved, isPlain) => {
  const host = hostWith(saved, isPlain);
  await expect(refuseAbsentMember(host, undefined, command)).rejects.toThrow('remembers other members');
});
