import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { CommandContext } from '../../../../src/cli/command.ts';
import { readToken } from '../../../../src/setup/join/join-cluster.ts';
import { encodeToken } from '../../../../src/setup/join/token.ts';
import { folderOfTest } from '../../../support/folder.ts';

const CLUSTER = { key: new Uint8Array(32), label: 'prod', addresses: [{ ip: '10.0.0.1', port: 7946 }] };

function readSavedAs(encoding: BufferEncoding) {
  const path = join(folderOfTest(), 'token');
  writeFileSync(path, `\ufeff${encodeToken(CLUSTER)}\r\n`, encoding);
  return readToken('', path, {} as CommandContext);
}

it('reads a token file with a byte order mark and CRLF', async () => {
  expect(encodeToken(await readSavedAs('utf8'))).toBe(encodeToken(CLUSTER));
});

it('says how to save a token file that is UTF-16', async () => {
  await expect(readSavedAs('utf16le')).rejects.toThrow('save the file as UTF-8');
});
