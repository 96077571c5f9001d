import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lostText } from '../../../../src/cli/commands/handlers/lost-text.ts';
import { folderOfTest } from '../../../support/folder.ts';

const SCRIPT = join(import.meta.dirname, '../../../../handlers-examples/shell/repair.sh');
const lost = (name: string, overtaken: boolean) => ({
  name,
  payload: 'v1',
  cause: 'failed',
  at: '2027-01-05T09:14:02.000Z',
  overtaken,
});
const LIST = lostText({ events: [lost('old', true), lost('new', false)], unlisted: 1, forgotten: ['gone'] });

it.each([
  ['lost app', 0, /^CAUSE .*\nfailed +overtaken +old +"v1"\n.*missed event 'gone'/s],
  ['rerun app new', 0, /^reeve handlers rerun -lost=new -- app\n$/],
  ['rerun app old', 0, /^Nothing to rerun\n$/],
  ['rerun app gone', 1, /Send it again/],
  ['rerun app -all', 0, /^Nothing to rerun\n$/],
  ['rerun app', 2, /^Usage/],
  ['dismiss -all', 0, /^reeve handlers dismiss -- -all\n$/],
  ['reload', 0, /^reeve reload\n$/],
])("the example job 'repair %s' exits with %i", (words, code, output) => {
  const folder = folderOfTest();
  const fake = '#!/bin/sh\nif [ "$2" = lost ]; then printf "%s\\n" "$LIST"; else echo reeve "$@"; fi\n';
  writeFileSync(join(folder, 'reeve'), fake, { mode: 0o755 });
  const env = { PATH: `${folder}:${process.env['PATH']}`, LIST };
  const { status, stdout, stderr } = spawnSync(SCRIPT, words.split(' '), { env, encoding: 'utf8' });
  expect([status, stdout + stderr]).toEqual([code, expect.stringMatching(output)]);
});
