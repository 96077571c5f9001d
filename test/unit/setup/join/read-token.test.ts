import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { CommandContext } from '../../../../src/cli/command.ts';
import { readToken } from '../../../../src/setup/join/join-cluster.ts';
import { encodeToken } from '../../../../src/setup/join/token.ts';
import { folderOfTest } from '../../../support/folder.ts';

const CLUSTER = { key: new Uint8Array(32), label: 'prod', addresses: [{ ip: '10.0.0.1', port: 7946 }] };

it.each(['utf8', 'utf16le'] as const)('reads a token file that Windows saved as %s', async (encoding) => {
  const path = join(folderOfTest(), 'token');
  writeFileSync(path, `\ufeff${encodeToken(CLUSTER)}\r\n`, encoding);
  expect(encodeToken(await readToken('', path, {} as CommandContext))).toBe(encodeToken(CLUSTER));
});
