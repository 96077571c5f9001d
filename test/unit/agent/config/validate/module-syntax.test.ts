import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { systemHost } from '../../../../../src/agent/config/host.ts';
import { flagsForPaths } from '../../../../../src/agent/config/read/flags.ts';
import { inspectSources } from '../../../../../src/agent/inspect/inspect.ts';
import { loadAtStart } from '../../../../../src/agent/start/configuration.ts';
import { noteText } from '../../../../../src/base/notes.ts';
import { folderOfTest } from '../../../../support/folder.ts';

const HANDLE = 'export const handle = () => {};';
const ENUM = '\nenum Level { Page }';

/** The first file is the handler. */
function configured(files: Record<string, string>) {
  const folder = folderOfTest();
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true, mode: 0o700 });
    writeFileSync(join(folder, name), text, { mode: 0o600 });
  };
  for (const [name, text] of Object.entries(files)) write(name, text);
  const entry = `member-failed,module=${join(folder, Object.keys(files)[0] ?? '')}`;
  write('etc/a.json', JSON.stringify({ event_handlers: [entry] }));
  const flags = flagsForPaths([join(folder, 'etc')]);
  const errors = async () =>
    (await inspectSources(flags, {}, systemHost)).reloadFaults.map(({ text }) => text);
  return { folder, flags, write, errors };
}

it.each([
  [{ 'h.mjs': `${HANDLE}\nlet a = ;` }, 'h.mjs:2: Unexpected token'],
  [{ 'h.mjs': 'export { handle };' }, "h.mjs: Export 'handle' is not defined"],
  [{ 'h.mjs': 'export const handle = (a: string) => {};' }, 'h.mjs: '],
  [{ 'h.mts': ENUM }, 'h.mts:2: TypeScript enum is not supported'],
  [{ 'h.ts': 'let a: = 1;' }, 'h.ts:1: '],
  [{ 'h.cjs': HANDLE }, "h.cjs:1: Unexpected token 'export'"],
  [{ 'h.js': HANDLE, 'package.json': '{"type": "commonjs"}' }, "h.js:1: Unexpected token 'export'"],
  [{ 'h.mjs': "import './lib/a.ts';", 'lib/a.ts': ENUM }, 'lib/a.ts:2: TypeScript enum'],
  [{ 'node_modules/h/h.mts': HANDLE }, 'does not strip types below node_modules'],
])('fails the check for %j', async (files, text) => {
  expect(await configured(files).errors()).toEqual([expect.stringContaining(text)]);
});

it.each([
  { 'h.mts': `#!/usr/bin/env node\nimport type { A } from './a.ts';\nawait 1 as A;${HANDLE}`, 'a.ts': ENUM },
  { 'h.js': HANDLE },
  { 'h.js': '#!/usr/bin/env node\nexports.handle = () => 010;\nreturn;' },
  { 'h.mjs': "import 'a-package'; import './h.mjs'; import './later.mjs'; import './a%2Fb.mjs';" },
  { 'h.mjs': "import data from './a.json' with { type: 'json' };", 'a.json': '{"a": 1, "b": 2}' },
])('passes the check for %j', async (files) => {
  expect(await configured(files).errors()).toEqual([]);
});

it('does not run the module', async () => {
  const { folder, write, errors } = configured({ 'h.mjs': '' });
  const mark = join(folder, 'ran');
  write('h.mjs', `import { writeFileSync } from 'node:fs'; writeFileSync(${JSON.stringify(mark)}, '');`);
  expect([await errors(), existsSync(mark)]).toEqual([[], false]);
});

it('only warns at a start, and refuses a reload until the module is corrected', async () => {
  const { flags, write } = configured({ 'h.mts': ENUM });
  const { notes, drift } = await loadAtStart(flags, { env: {}, host: systemHost });
  expect(notes.map(noteText).join()).toContain('h.mts:2');
  await expect(drift.load()).rejects.toMatchObject({ code: 'ERR_HANDLER_MODULE' });
  write('h.mts', HANDLE);
  await expect(drift.load()).resolves.toHaveProperty('config');
});
