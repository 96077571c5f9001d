import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withCaddyRetries } from '../../../../../src/cli/commands/recipe/caddy-retries.ts';
import { folderOfTest } from '../../../../support/folder.ts';

it.each([
  ['2.6.2', undefined, undefined],
  ['v2.11.1 h1:abc=', undefined, undefined],
  ['v2.11.2 h1:abc=', undefined, 'always'],
  ['v3.0.0', 'safe', 'safe'],
  ['unknown', undefined, undefined],
])('with Caddy %j and -set retries=%s, the recipe uses retries=%s', async (version, given, expected) => {
  const folder = folderOfTest();
  writeFileSync(join(folder, 'caddy'), `#!/bin/sh\necho '${version}'\n`, { mode: 0o755 });
  const lines = [];
  const context = { env: { PATH: folder }, out: { error: (line) => lines.push(line) } };
  const choice = { values: new Map(given ? [['retries', given]] : []) };
  const { values } = await withCaddyRetries({ source: 'caddy', choice }, context);
  expect([values.get('retries'), lines.length]).toEqual([expected, expected === given ? 0 : 1]);
});
