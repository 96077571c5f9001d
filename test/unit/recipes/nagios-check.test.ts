import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { daemonPath } from '../../../src/recipes/checker.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

/** The `nagios` recipe, whose check script validates a staged file together with the rest of the Nagios configuration. */

const RECIPE = join(recipeDirectory(), 'nagios');

let folder = '';
beforeEach(() => {
  folder = folderOfTest();
});

const hostOf = (name: string): string =>
  `define host {\n    use linux-server\n    host_name ${name}\n    address 10.0.0.1\n}\n`;

/** Runs the check on `staged`. `present` is the target's current content, and `edit` changes the main configuration. */
function check(staged: string, present: string, edit = (main: string): string => main, included?: string) {
  const target = join(folder, 'hosts.cfg');
  writeFileSync(target, present);
  writeFileSync(join(folder, '.hosts.cfg.reeve-new'), staged);
  const main = readFileSync(join(RECIPE, 'fixtures/nagios.cfg'), 'utf8')
    .replaceAll('{staged}', target)
    .replaceAll('{work}', folder)
    .replaceAll('{folder}', RECIPE);
  writeFileSync(join(folder, 'nagios.cfg'), edit(main));
  const more = included === undefined ? [] : ['nagios4', included];
  return spawnSync(join(RECIPE, 'nagios-check.sh'), [join(folder, 'nagios.cfg'), ...more], {
    encoding: 'utf8',
    env: {
      PATH: daemonPath(process.env['PATH']),
      TMPDIR: folder,
      REEVE_TARGET: target,
      REEVE_STAGED: join(folder, '.hosts.cfg.reeve-new'),
    },
  });
}

describe('nagios-check.sh', needs({ program: 'nagios4' }), () => {
  test('accepts a valid version regardless of the current file, and leaves nothing behind', () => {
    expect(check(hostOf('web1'), 'define nonsense {\n').status).toBe(0);
    expect(readdirSync(folder).sort()).toEqual(['.hosts.cfg.reeve-new', 'hosts.cfg', 'nagios.cfg']);
  });

  test('rejects a host that another file already defines, and prints its name', () => {
    const { status, stdout, stderr } = check(hostOf('gateway'), hostOf('web1'));
    expect(status).toBe(1);
    expect(`${stdout}${stderr}`).toMatch(/gateway/);
  });

  test('rejects a file that Nagios cannot parse', () => {
    expect(check('define host {\n  nonsense\n', hostOf('web1')).status).toBe(1);
  });

  test('prints the missing line if the main configuration does not include the file', () => {
    const { status, stderr } = check(hostOf('web1'), '', (main) => main.replace('hosts.cfg', 'other.cfg'));
    expect([status, stderr]).toEqual([
      1,
      `${folder}/nagios.cfg does not include the file: add the line cfg_file=${folder}/hosts.cfg\n`,
    ]);
  });

  // A sandboxed agent can neither read the directories of the Nagios user nor switch to that user.
  test('succeeds without access to the Nagios directories or the Nagios user', () => {
    const elsewhere = (main: string): string =>
      `${main.replaceAll(/^(\w+_(?:path|file))=.*(?<!cfg)$/gm, '$1=/nowhere/$1')}\n`
        .replaceAll(/^nagios_(user|group)=.*$/gm, '')
        .replaceAll('cfg_file=', ' cfg_file = ');
    expect(check(hostOf('web1'), '', elsewhere)).toMatchObject({ status: 0, stderr: '' });
  });

  test('resolves paths relative to the main configuration, as Nagios does', () => {
    const relative = (main: string): string => main.replace(`cfg_file=${folder}/`, 'cfg_file=');
    expect(check(hostOf('web1'), '', relative)).toMatchObject({ status: 0, stderr: '' });
    expect(check(hostOf('gateway'), '', relative).status).toBe(1);
  });

  test('recognizes the target through the symlink that the configuration names', () => {
    const linked = (main: string): string => main.replace(`${folder}/hosts.cfg`, '/srv/link.cfg');
    expect(check(hostOf('web1'), '', linked, '/srv/link.cfg')).toMatchObject({ status: 0, stderr: '' });
    expect(check(hostOf('web1'), '', linked, '/srv/other.cfg').stderr).toContain('cfg_file=/srv/other.cfg\n');
  });

  test('reports errors in the main configuration with its file name and line', () => {
    const { status, stderr } = check(hostOf('web1'), '', (main) =>
      main.replace('use_syslog=0', 'use_syslog=x'),
    );
    expect(status).toBe(1);
    expect(stderr).toMatch(new RegExp(`^Error in configuration file '${folder}/nagios.cfg' - Line 17`));
  });

  test('reports an error if the main configuration cannot be read', () => {
    const run = spawnSync(join(RECIPE, 'nagios-check.sh'), ['/nowhere.cfg'], { encoding: 'utf8' });
    expect(run).toMatchObject({ status: 1, stderr: '/nowhere.cfg cannot be read\n' });
  });
});
