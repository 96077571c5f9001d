import { closeSync, fstatSync, mkdtempSync, openSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { jsonLines } from '../../../../src/system/log/json-lines.ts';
import { AgentLog } from '../../../../src/system/log/logging.ts';
import { isJournal } from '../../../../src/system/systemd/journal.ts';
import { removeFolder } from '../../../support/remove-folder.ts';
import { memoryWriter } from '../../agent/fakes.ts';

it('each line is sent to the journal with its priority', () => {
  const out = memoryWriter();
  const log = new AgentLog({ level: 'TRACE', out, journal: true });
  log.open();
  for (const level of ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'] as const) log.write(level, 'agent', level);
  expect(out.lines.map((line) => line.replace(/ {4}\S+ \S+/, ''))).toEqual([
    '<7> [TRACE] agent: TRACE',
    '<7> [DEBUG] agent: DEBUG',
    '<6> [INFO] agent: INFO',
    '<4> [WARN] agent: WARN',
    '<3> [ERR] agent: ERR',
  ]);
  log.write('WARN', 'agent', 'two\nlines');
  expect(out.lines.at(-1)).toMatch(/^<4>.*: two\n<4>lines$/);
});

it('a JSON line is sent with its priority, and is valid JSON without it', () => {
  const out = memoryWriter();
  const log = new AgentLog({ level: 'INFO', out, journal: true, json: jsonLines(() => new Date()) });
  log.open();
  log.write('ERR', 'agent', 'two\nlines');
  expect(out.lines[0].slice(0, 3)).toBe('<3>');
  expect(JSON.parse(out.lines[0].slice(3))).toMatchObject({ msg: 'two\nlines' });
});

it('output counts as the journal only if it is the file that systemd specified', () => {
  const directory = mkdtempSync(join(tmpdir(), 'reeve-journal-'));
  const file = openSync(join(directory, 'f'), 'w');
  const { dev, ino } = fstatSync(file);
  expect(isJournal(`${dev}:${ino}`, file)).toBe(true);
  expect(isJournal(`${dev}:${ino + 1}`, file)).toBe(false);
  expect(isJournal(undefined, file)).toBe(false);
  closeSync(file);
  expect(isJournal(`${dev}:${ino}`, file)).toBe(false);
  removeFolder(directory);
});
