import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { unitProvidesKey } from '../../../../src/agent/inspect/service-key.ts';
import { folderOfTest } from '../../../support/folder.ts';

it.each([
  ['Environment=REEVE_ENCRYPT_KEY=abc', true],
  ['Environment="REEVE_ENCRYPT_KEY_FILE=%d/key"', true],
  ['Environment=REEVE_JOIN_TOKEN_FILE=/run/token', true],
  ['ExecStart=reeve run -keyring-file /etc/keyring', true],
  ['ExecStart=reeve run -config-dir=/etc/reeve', false],
  ['# Environment=REEVE_ENCRYPT_KEY=abc', false],
  ['Environment=REEVE_ENCRYPT_KEY=', false],
  ['EnvironmentFile=-/missing', false],
])('decides whether the line %s provides a key', (line, expected) => {
  expect(unitProvidesKey(`[Service]\n${line}\n`)).toBe(expected);
});

it('finds a key in an environment file', () => {
  const path = join(folderOfTest(), 'environment');
  writeFileSync(path, 'REEVE_ENCRYPT_KEY="abc"\n');
  expect(unitProvidesKey(`[Service]\nEnvironmentFile=-${path}\n`)).toBe(true);
});
