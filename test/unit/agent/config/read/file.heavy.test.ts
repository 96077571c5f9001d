import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readConfigSteps } from '../../../../../src/agent/config/read/decode.ts';
import { readSources } from '../../../../../src/agent/config/read/file.ts';
import { syntaxOf } from '../../../../../src/agent/config/read/syntax.ts';
import { CONFIG_TABLE } from '../../../../../src/agent/config/table/table.ts';
import { folderOfTest } from '../../../../support/folder.ts';

describe('a configuration directory', () => {
  it('loads its JSON and YAML files in name order', async () => {
    const folder = folderOfTest();
    const files = {
      '10-node.yaml': 'node_name: a',
      '20-tags.json': '{"tags": {"role": "web"}} // ours',
      '30-join.jsonc': '{"start_join": ["b"]}',
      '40-log.yml': 'log_level: warn',
      '41-WINDOWS.JSON': '{"bind": "127.0.0.1"}',
      '42-windows.Yml': 'profile: wan',
      '._20-tags.json': '\0\x05\x16\x07\0\x02\0\0Mac OS X',
      '50-old.json.bak': '{',
      README: 'no configuration',
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    mkdirSync(join(folder, '60-more.yaml'));
    // An editor creates this symlink as a lock while the file is open.
    symlinkSync('somebody@host.42:1', join(folder, '.#10-node.json'));
    const sources = await readSources(CONFIG_TABLE, [folder]);
    const found = sources.map(({ path, read }) => [basename(path), 'layer' in read && read.layer[0]?.key]);
    expect(found).toEqual([
      ['10-node.yaml', 'node_name'],
      ['20-tags.json', 'tags'],
      ['30-join.jsonc', 'start_join'],
      ['40-log.yml', 'log_level'],
      ['41-WINDOWS.JSON', 'bind'],
      ['42-windows.Yml', 'profile'],
    ]);
  });
});

describe('a configuration file', () => {
  async function read(name: string, content: string | Buffer) {
    const path = join(folderOfTest(), name);
    writeFileSync(path, content);
    return (await readSources(CONFIG_TABLE, [path]))[0]?.read;
  }

  it.each(['', ' \r\n', '\ufeff', '// nothing yet\n/* {} */'])('sets nothing if it is %j', async (text) => {
    expect(await read('c.json', text)).toEqual({ layer: [] });
  });

  it('is rejected if it has an unterminated comment', async () => {
    expect(await read('c.json', '/* {"bind": "a"}')).toMatchObject({ faults: [{ code: 'ERR_JSON' }] });
  });

  it('is rejected if it is an empty pipe, so that a reload keeps the running configuration', async () => {
    const path = join(folderOfTest(), 'pipe');
    execFileSync('mkfifo', [path]);
    const [source] = await readSources(CONFIG_TABLE, [path]);
    expect(source?.read).toMatchObject({ faults: [{ text: expect.stringContaining('the pipe is empty') }] });
  });

  // If parsing took quadratic time, each case would take minutes and exceed the test's timeout.
  it.each([
    ['a repeated key', `{${'"role":"a",'.repeat(90_000)}}`, 0],
    ['unknown keys', `{${'"rolle":1,'.repeat(100_000)}}`, 50],
    ['unknown fields', `{"handlers":{"a":{${'"runn":1,'.repeat(100_000)}}}}`, 50],
    ['a string that looks like the name of a secret', `{"${'key'.repeat(340_000)}`, 1],
  ])('is read at the size limit with %s', async (_, text, faults) => {
    const found = await read('c.json', text);
    expect(found !== undefined && 'faults' in found ? found.faults : []).toHaveLength(faults);
  });

  it.each([
    ['c.json', `{"handlers":{${Array.from({ length: 3_000 }, (_, i) => `"h${i}":{"run":"true"}`)}}}`],
    ['c.yaml', `retry_join:\n${'- 10.0.0.1\n'.repeat(3_000)}`],
  ])('is read in many interruptible steps if it is a large %s', async (name, text) => {
    expect([...readConfigSteps(CONFIG_TABLE, name, text, await syntaxOf(name, text))].length).toBeGreaterThan(
      3_000,
    );
  });
});

it.each([
  ['package.json', 'dependencies', [], '{ "devDependencies": {} }'],
  ['package.json', 'a byte order mark', [], '\ufeff{\r\n"type": "module" }'],
  ['package-lock.json', 'more than 1 MiB', [], `{ "lockfileVersion": 3 ${' '.repeat(1 << 20)}}`],
  ['tsconfig.json', 'a trailing comma', [], '{ // tsc\n"compilerOptions": { "strict": true, } }'],
  ['tsconfig.build.json', 'a base', [], '{ "extends": "./tsconfig.json" }'],
  ['tsconfig.json', 'configuration', ['read'], '{ /* ours */ "tags": { "compilerOptions": "x" } }'],
  ['package-lock.json', 'configuration', ['read'], '{ "tags": { "version": "1" } }'],
  ['package.json', 'a misspelled key', ['refused'], '{ "tagz": { "version": "1" } }'],
  ['package.json', 'broken configuration', ['refused'], '{ "tags": { "version": "1" }'],
  ['package.json', 'a name', [], '{ "name": "handlers" }'],
  ['package.json', 'a mistake for node_name', ['refused'], '{ "name": "web1", "tags": {} }'],
  ['package.json', "configuration and one of npm's keys", ['refused'], '{ "description": "", "tags": {} }'],
  ['host.json', "npm's keys", ['refused'], '{ "version": "1" }'],
])('a directory whose %s has %s gives the sources %j', async (name, _what, expected, text) => {
  const folder = folderOfTest();
  writeFileSync(join(folder, name), text);
  const sources = await readSources(CONFIG_TABLE, [folder]);
  expect(sources.map(({ read }) => ('layer' in read ? 'read' : 'refused'))).toEqual(expected);
});
