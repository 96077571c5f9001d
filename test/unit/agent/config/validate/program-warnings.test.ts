import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemHost } from '../../../../../src/agent/config/host.ts';
import { loadConfig } from '../../../../../src/agent/config/load.ts';
import { flagsForPaths } from '../../../../../src/agent/config/read/flags.ts';
import { inspectSources } from '../../../../../src/agent/inspect/inspect.ts';
import { noteText } from '../../../../../src/base/notes.ts';
import { folderOfFile } from '../../../../support/folder.ts';

const folder = folderOfFile();

function file(name: string, content: string, mode = 0o755): string {
  writeFileSync(join(folder, name), content, { mode });
  return join(folder, name);
}

/** Returns the warnings of the agent, and those of `config check`. */
async function warnings(h: object): Promise<string[]> {
  const flags = flagsForPaths([
    file('c.json', JSON.stringify({ bind: '127.0.0.1', handlers: { h } }), 0o600),
  ]);
  const results = [
    await loadConfig(flags, process.env, systemHost),
    await inspectSources(flags, process.env, systemHost),
  ];
  return results.map(({ notes }) =>
    notes
      .map(noteText)
      .filter((note) => note.includes("handler 'h'"))
      .join(),
  );
}

const plain = file('plain', 'true\n', 0o644);
const windows = file('windows.js', '#!/bin/sh\r\n');
file('tool', '#!/bin/sh\ncat <<E\na\r\nE\n');

it.each([
  [{ run: 'A=1 exec "/absent/a b" $X | cat' }, "'/absent/a b' does not exist"],
  [{ command: ['sh', './absent'], directory: folder }, 'does not exist'],
  [{ run: 'true', directory: '/absent' }, 'the directory'],
  [{ run: plain }, 'chmod +x'],
  [{ run: windows }, 'CR LF'],
  [{ run: `sh ${windows}` }, 'CR LF'],
  [{ run: file('direct', '#!/absent\n') }, 'interpreter'],
  [{ run: file('by-env', '#!/usr/bin/env absent\n'), environment: { set: { PATH: folder } } }, 'interpreter'],
  [{ run: 'true', user: 'daemon', environment: { set: { PATH: folder } } }, 'cannot become'],
  [{ command: ['true', '&&', 'ssh', 'host', 'true'] }, "'&&' and the words after it"],
  [{ command: ['env', 'systemctl', 'reload', 'ssh', '||', 'true'] }, "'||' and the words after it"],
  [{ command: ['sh', '-c', 'true', '&&', 'true'] }, 'without a shell'],
  [{ run: 'true', events: [] }, 'never runs'],
  [{ run: 'true', events: ['user:deploy-*'] }, 'not a pattern'],
])('warns about %j', async (handler, text) => {
  expect(await warnings(handler)).toEqual(Array(2).fill(expect.stringContaining(text)));
});

it.each([
  ...[
    'cd /bin && ./true',
    '$HOME/a',
    '~/a',
    '/bin/tru?',
    '2>/dev/null cat',
    '>/absent',
    'A=/absent',
    'A="a /b" cat',
    'A=$(echo /b) cat',
    'f () { :; }; f',
    '/absent || true',
    '[ -x /absent ] && /absent',
    '# /absent',
    'cat|cat>/absent',
    'sh -ec "cat /absent"',
    `PATH=${folder} tool`,
    `sh ${plain}`,
    `node ${windows}`,
    `node ${folder}/windows`,
  ].map((run) => ({ run })),
  { run: './tool', directory: folder },
  { command: [file('ssh', '#!/bin/sh\n'), 'host', 'a', '&&', 'b'] },
  { command: ['env', 'sudo', 'ssh', 'host', 'a', '||', 'b'] },
  { command: ['sh', '-c', 'true && true'] },
  { command: ['sh', '-c', 'eval "$@"', 'sh', 'true', '&&', 'true'] },
  { command: ['grep', '-F', '&&'] },
  { command: [file('tcpdump', '#!/bin/sh\n'), 'udp', '&&', 'port', '7946'] },
  { command: ['tool'], environment: { set: { PATH: folder } } },
])('does not warn about %j', async (handler) => {
  expect(await warnings(handler)).toEqual(['', '']);
});

it('leaves a missing relative path to the agent', async () => {
  expect(await warnings({ run: './absent' })).toEqual([expect.stringContaining('does not exist'), '']);
});

it.each([
  ['member-fail', 'member-failed'],
  ['join', 'member-join'],
  ['usr:A', 'user:A'],
])('answers the event %s with %s', async (event, guess) => {
  await expect(warnings({ run: 'true', events: [event] })).rejects.toThrow(`did you mean '${guess}'?`);
});
