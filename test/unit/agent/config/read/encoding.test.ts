import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readSources } from '../../../../../src/agent/config/read/file.ts';
import { CONFIG_TABLE } from '../../../../../src/agent/config/table/table.ts';
import { folderOfTest } from '../../../../support/folder.ts';

async function read(name: string, text: string, encoding: BufferEncoding = 'latin1') {
  const path = join(folderOfTest(), name);
  writeFileSync(path, text, { encoding, mode: 0o600 });
  const [file] = await readSources(CONFIG_TABLE, [path]);
  return file?.read;
}

const SCRIPT = 'checks:\n  a:\n    run: |\n      # Zürich\n      echo "a" # Genève\n';

it.each([
  ['a.json', '// Zürich\n{ /* Genève */ "role": "web" } // é'],
  ['a.json', '{"role": "web"}\n\0\0'],
  ['a.yaml', '# Zürich\nrole: web # Genève'],
  ['a.yaml', 'role: | # Zürich\n  web'],
  ['a.yaml', SCRIPT],
  ['a.yaml', 'event_handlers:\n  - |\n    # Zürich\n    echo a'],
])('reads %s in Latin-1 if its values are valid: %j', async (name, text) => {
  expect(await read(name, text)).toMatchObject({ layer: [expect.anything()] });
});

it.each([
  ['a.json', '// é\n{"tags": {"city": "Zürich"}}', 2],
  ['a.json', '{"tags": {\n"clé": "a"}}', 2],
  ['a.json', '{\n\n"retry_join": ["zürich"]}', 3],
  ['a.json', '{"role":\n\x93web\x94}', 2],
  ['a.yaml', '# é\ntags:\n  city: Zürich', 3],
  ['a.yaml', 'tags:\n  city: "a # Zürich"', 2],
  ['a.yaml', `${SCRIPT}      echo "a # Zürich"`, 6],
])('refuses a value of %s in Latin-1, and names its line: %j', async (name, text, line) => {
  expect(await read(name, text)).toMatchObject({
    faults: [{ code: 'ERR_ENCODING', text: expect.stringContaining('not valid UTF-8'), place: { line } }],
  });
});

it('reports an unrelated syntax error beside a Latin-1 comment', async () => {
  expect(await read('a.json', '// é\n{"role" "web"}')).toMatchObject({ faults: [{ code: 'ERR_JSON' }] });
});

it('accepts a replacement character in a file that is UTF-8', async () => {
  expect(await read('a.json', '{"role": "\ufffd"}', 'utf8')).toMatchObject({ layer: [{ value: '\ufffd' }] });
});
