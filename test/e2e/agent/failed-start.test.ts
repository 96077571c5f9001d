import { spawnSync } from 'node:child_process';
import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { reeveCommand } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';

it.each(['-config-file=missing.json', '-no-such-flag'])(
  'reports %s with the priority of an error only in the journal',
  (flag) => {
    const cwd = folderOfTest();
    const [program = '', ...args] = reeveCommand();
    const [journal, plain = []] = [true, false].map((isJournal) => {
      const errors = openSync(`${cwd}/errors`, 'w');
      const { dev, ino } = fstatSync(errors);
      const env = { JOURNAL_STREAM: isJournal ? `${dev}:${ino}` : '0:0' };
      spawnSync(program, [...args, 'run', flag], {
        cwd,
        env,
        stdio: ['ignore', 'ignore', errors],
        timeout: 20_000,
      });
      closeSync(errors);
      return readFileSync(`${cwd}/errors`, 'utf8').trimEnd().split('\n');
    });
    expect(journal).toEqual(plain.map((line) => `<3>${line}`));
  },
);
