import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { findProgram } from '../../../src/recipes/checker.ts';
import { reeveCli, startReeve, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** The recipes `nagios` and `nagios-downtime` with a Nagios that runs: of whom it tells, and who has downtime. */

const RECIPES = join(import.meta.dirname, '../../../handlers-examples');
const RECIPE = join(RECIPES, 'nagios');
const missing = findProgram('nagios4', process.env['PATH']) === undefined || process.getuid?.() !== 0;
if (missing) console.warn('Skipped: a running Nagios, for want of root or of nagios4 (nagios4-core).');

/** A service of every member that fails at its first check. */
const SERVICE = `
define command {
    command_name  fail
    command_line  /bin/sh -c "exit 2"
}

define service {
    hostgroup_name       reeve-web
    service_description  web
    check_command        fail
    check_period         24x7
    notification_period  24x7
    contacts             admin
    max_check_attempts   1
    check_interval       1
}
`;

describe.skipIf(missing)('Nagios', () => {
  let folder = '';
  let nagios: ChildProcess | undefined;

  afterEach(async () => {
    await stopAll();
    const gone = new Promise((resolve) => nagios?.once('exit', resolve));
    if (nagios?.exitCode === null && nagios.kill('SIGTERM')) await gone;
    removeFolder(folder);
  });

  /** Starts one with these members, and returns what reads its log. */
  const start = (members: string): (() => string) => {
    folder = mkdtempSync(join(tmpdir(), 'reeve-nagios-'));
    const log = join(folder, 'nagios.log');
    writeFileSync(join(folder, 'more.cfg'), SERVICE);
    const config = readFileSync(join(RECIPE, 'fixtures/nagios.cfg'), 'utf8')
      .replaceAll('{staged}', join(RECIPE, 'fixtures', members))
      .replaceAll('{work}', folder)
      .replaceAll('{folder}', RECIPE)
      .replace('check_external_commands=0', 'check_external_commands=1\nretain_state_information=1');
    const more = `cfg_file=${folder}/more.cfg\nquery_socket=${folder}/query\ninterval_length=1\n`;
    writeFileSync(join(folder, 'nagios.cfg'), `${config}\n${more}`);
    nagios = spawn('nagios4', [join(folder, 'nagios.cfg')], { stdio: 'ignore' });
    return () => (existsSync(log) ? readFileSync(log, 'utf8') : '');
  };

  it("sends notifications for a member's services, except during maintenance", async () => {
    const said = start('maint.expected');
    // Whom it tells of a problem it writes before the problem.
    await until('both services to fail', () =>
      ['web1', 'web2'].every((name) => said().includes(`SERVICE ALERT: ${name};web;CRITICAL;HARD`)),
    );
    expect(said()).toContain('SERVICE NOTIFICATION: admin;web1;web;CRITICAL');
    expect(said()).not.toContain('SERVICE NOTIFICATION: admin;web2');
  }, 60_000);

  it('has downtime for a member while its maintenance lasts, and keeps it when it is reloaded', async () => {
    const said = start('maint.expected');
    const commands = join(folder, 'nagios.cmd');
    await until('its command file', () => existsSync(commands));
    const tell = (tags: string, to = commands): void => {
      const script = join(RECIPES, 'nagios-downtime/downtime.sh');
      execFileSync(script, [to], { cwd: folder, input: `web2\t10.0.0.2\tweb\t${tags}\n`, timeout: 10_000 });
    };
    const count = (word: string): number => said().split(word).length - 1;
    const alerts = ['HOST DOWNTIME ALERT: web2;', 'SERVICE DOWNTIME ALERT: web2;web;'];
    const all = (state: string, times: number) => () =>
      alerts.every((alert) => count(alert + state) === times);
    const maint = 'maint=new disk (anna; until 2100-01-01 12:00 UTC),role=web';
    // As while Nagios does not run: nothing is made in its place, and nothing counts as told.
    expect(() => tell(maint, join(folder, 'none'))).toThrow('none');
    expect(existsSync(join(folder, 'none'))).toBe(false);
    tell(maint);
    await until('downtime of host and service', all('STARTED', 1));
    nagios?.kill('SIGHUP');
    await until('both after the reload', all('STARTED', 2));
    tell('role=web');
    await until('the end of both', all('CANCELLED', 1));
    expect(said()).not.toContain('DOWNTIME ALERT: web1');
    expect(said()).not.toContain('External command failed');
  }, 60_000);

  it('has downtime from `maint on` of an agent with the recipe to its `maint off`', async () => {
    const said = start('maint.expected');
    const [commands, conf] = [join(folder, 'nagios.cmd'), join(folder, 'conf')];
    await until('its command file', () => existsSync(commands));
    mkdirSync(conf);
    const place = [`-config-dir=${conf}`, `-target=${commands}`, '-set', `state=${folder}`, '-systemd=false'];
    const added = await reeveCli(['recipe', 'add', 'nagios-downtime', ...place]);
    expect([added.code, added.stderr]).toEqual([0, '']);
    const web2 = await startReeve({ name: 'web2', ip: '127.88.3.2', args: [`-config-dir=${conf}`] });
    await web2.cli(['maint', 'on', 'new', 'disk', '-for=2h']);
    const alerts = ['HOST DOWNTIME ALERT: web2;', 'SERVICE DOWNTIME ALERT: web2;web;'];
    const all = (state: string) => () => alerts.every((alert) => said().includes(alert + state));
    await until('downtime of host and service', all('STARTED'));
    await web2.cli(['maint', 'off']);
    await until('the end of both', all('CANCELLED'));
  }, 90_000);
});
