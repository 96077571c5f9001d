import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { preflight } from '../../../../src/system/programs/preflight.ts';
import { diagnoseCommand, diagnoseScript } from '../../../../src/system/programs/script-diagnostics.ts';
import { folderOfFile } from '../../../support/folder.ts';

const folder = folderOfFile();

function script(name: string, text: string, mode = 0o755): string {
  const path = join(folder, name);
  writeFileSync(path, text, { mode });
  return path;
}

describe('a script that does not run', () => {
  it.each([
    ['crlf', '#!/bin/sh\r\necho\r\n', 0o755, 'end in CR LF'],
    ['crlf without the right', 'echo\r\n', 0o644, 'end in CR LF'],
    ['right', '#!/bin/sh\n', 0o644, 'is not executable; run: chmod +x'],
    [
      'interpreter',
      '#!/usr/bin/pythn -u\n',
      0o755,
      "requires the interpreter '/usr/bin/pythn', which does not exist",
    ],
  ])('because of its %s gets that diagnosis', (name, text, mode, mistake) => {
    expect(diagnoseScript(script(name.replaceAll(' ', '-'), text, mode))).toContain(mistake);
  });

  it('gets the advice to write ./ only if it is a file in the working directory', () => {
    script('notify.sh', '#!/bin/sh\n');
    mkdirSync(join(folder, 'notify'));
    const search = { directory: folder, path: '/nowhere' };
    expect(preflight(['notify.sh'], search)).toContain("write './notify.sh'");
    for (const name of ['notify', 'absent.sh']) expect(preflight([name], search)).toContain('install it');
  });

  it('is searched for in the same places as the system searches', () => {
    script('tool', 'x', 0o644);
    expect(diagnoseScript('tool', { path: `/nowhere:${folder}` })).toContain('not executable');
    expect(diagnoseScript('./tool', { directory: folder })).toContain('not executable');
    expect(diagnoseScript('tool', { path: '/nowhere' })).toBeUndefined();
  });

  it('is diagnosed if it is a directory, and a valid script gets no diagnosis', () => {
    mkdirSync(join(folder, 'd'));
    expect(diagnoseScript(join(folder, 'd'))).toContain('is a directory');
    expect(diagnoseScript(script('fine', '#!/bin/sh\n'))).toBeUndefined();
    expect(diagnoseScript(script('binary', '\x7fELF\0\r\n'))).toBeUndefined();
  });
});

describe('a command line that fails', () => {
  it('gets the diagnosis of a file that it names, if its exit code is consistent with that', () => {
    const [data, windows] = [script('data', 'x\n', 0o644), script('windows', 'exit 2\r\n', 0o644)];
    expect(diagnoseCommand(`A=1 ${data} -x`, 126)).toContain('not executable');
    expect(diagnoseCommand(`grep x ${data}`, 1)).toBeUndefined();
    expect(diagnoseCommand(`sh ${windows}`, 2)).toContain('CR LF');
    expect(diagnoseCommand(`sh ${windows}`, 0)).toBeUndefined();
  });
});

describe('a script without #!', () => {
  it.each([
    ['python', '# Adds a host.\n\nimport sys\n'],
    ['javascript', "const fs = require('fs');\n"],
    ['hosts.rb', 'puts 1\n'],
  ])('gets a hint if it is not shell (%s), unless an interpreter runs it', (name, text) => {
    const path = script(name, text);
    expect(preflight([path], {})).toContain('does not start with #!');
    expect(diagnoseCommand(`${path} -x`, 2)).toContain('does not start with #!');
    expect(preflight(['python3', path], {})).toBeUndefined();
    expect(diagnoseCommand(`python3 ${path}`, 1)).toBeUndefined();
  });

  it.each([
    ['wrapper.py', '#!/bin/sh\n', 0o755],
    ['binary.py', '\x7fELF\0', 0o755],
    ['data.py', 'import sys\n', 0o644],
  ])('is not suspected in %s', (name, text, mode) => {
    expect(diagnoseCommand(script(name, text, mode), 1)).toBeUndefined();
  });

  it('gets no hint if nothing can be read from it', () => {
    const path = script('unread.py', '');
    expect([preflight([path], {}), diagnoseCommand(path, 1)]).toEqual([undefined, undefined]);
  });

  it('gets no hint if it is shell that embeds another language', () => {
    const path = script('embedding', 'python3 <<END\nimport sys\nEND\n');
    expect([preflight([path], {}), diagnoseCommand(path, 1)]).toEqual([undefined, undefined]);
  });
});

it.each([0o644, 0o755])(
  'a module with mode %i that is configured as a program gets its declaration',
  (mode) => {
    const path = script(`notify-${mode}.mjs`, 'export async function handle() {}', mode);
    expect(preflight([path], {})).toContain(`"EVENTS,module=${path}"`);
  },
);

it('a command list with its arguments in one string says to split it', () => {
  const search = { directory: '/', path: '/bin' };
  for (const line of ['sh /etc/deploy.sh', 'sh deploy.sh'])
    expect(preflight([line], search)).toContain('a separate string');
  expect(preflight(['/missing/deploy.sh'], search)).not.toContain('a separate string');
});
