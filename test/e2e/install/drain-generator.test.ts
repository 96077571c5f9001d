import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';

const GENERATOR = join(import.meta.dirname, '../../../packaging/reeve-drain-generator');

it('the generator orders the drain after the service of each socket, and adds no dependency', () => {
  const folder = folderOfTest();
  for (const name of ['sockets.target.wants', 'shop.socket.d']) mkdirSync(join(folder, name));
  writeFileSync(join(folder, 'shop.socket'), '[Socket]\nListenStream=80\n');
  writeFileSync(join(folder, 'shop.socket.d/other.conf'), '[Socket]\nService = backend.service\n');
  writeFileSync(join(folder, 'app@.socket'), '[Socket]\nService=app@%i.service\n');
  symlinkSync('../app@.socket', join(folder, 'sockets.target.wants/app@blue.socket'));
  execFileSync(GENERATOR, [folder], { env: { PATH: process.env['PATH'], SYSTEMD_UNIT_PATH: folder } });
  expect(readFileSync(join(folder, 'reeve-drain.service.d/sockets.conf'), 'utf8')).toBe(
    '[Unit]\nAfter=shop.service\nAfter=app@blue.service\nAfter=backend.service\n',
  );
});
