import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type JobSpec, jobSpecs } from '../../../../src/jobs/config.ts';
import { jobsDropIn } from '../../../../src/jobs/inspect/drop-in.ts';
import { scanScript } from '../../../../src/jobs/inspect/shell-scan.ts';
import { jobWarnings } from '../../../../src/jobs/inspect/warnings.ts';
import { installedDirectives } from '../../../../src/system/unit-sandbox.ts';
import { folderOfFile, folderOfTest } from '../../../support/folder.ts';
import { run } from '../../cli/fake-context.ts';

const folder = folderOfFile();
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcH';
const SWITCH_USER = 'CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_KILL CAP_CHOWN';

function file(name: string, content: string, mode = 0o755): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

function specs(fields: object): readonly JobSpec[] {
  const user = (name: string) => ({ name, uid: 900, gid: 900, home: name === 'ann' ? '/home/ann' : '/' });
  const block = new Map(Object.entries(fields));
  return jobSpecs(new Map([['deploy', block]]), { host: { user }, timeoutMs: 0 });
}

describe('the paths that a script writes to', () => {
  it.each([
    ['echo "$1" >/srv/a/version 2>&1', ['/srv/a/version']],
    ['cp -r /opt/build "/srv/my app"; cat /srv/b', ['/srv/my app']],
    [
      'APP=/srv/a\nmkdir -p "$APP/releases/$1" && ln -sfn $1 $APP/current',
      ['/srv/a/releases', '/srv/a/current'],
    ],
    ['cd /srv/a || exit\nif true; then rm -f old/*.log; fi', ['/srv/a/old']],
    ['curl -fsSo /var/cache/a.tgz "$URL" | tar -xz \\\n -C /srv/a', ['/var/cache/a.tgz', '/srv/a']],
    ['sudo -u www tee -a /etc/motd; sed -i s/a/b/ /etc/a.conf', ['/etc/motd', '/etc/a.conf']],
    ['# rm /srv/a\necho "rm /srv/b > /srv/c"; sed s/a/b/ /etc/a.conf; df /srv', []],
    ['cd /srv/a; rsync -a . backup:/srv/a; cd "$1"; touch stamp', []],
  ])('finds the paths of %j', (text, written) => {
    expect(scanScript(text, new Map(), undefined).written).toEqual(written);
  });

  it('limits the size of a variable that doubles on every line', () => {
    expect(scanScript(`A=/a\n${'A=$A$A\n'.repeat(100)}rm /b`, new Map(), undefined).written).toEqual(['/b']);
  });
});

describe('the drop-in for jobs', () => {
  const directivesOf = (fields: object) =>
    jobsDropIn(specs(fields), new Map())?.text.split('[Service]\n')[1]?.trim().split('\n');

  it.each([
    [{ run: 'df -h /srv >/dev/null; date >/var/lib/reeve/a; touch /tmp/a' }, undefined],
    [{ run: 'systemctl restart nginx' }, undefined],
    [{ run: 'true', reboot: true }, ['ReadWritePaths=-/run/systemd']],
    [{ run: 'true', user: 'www' }, [SWITCH_USER]],
    [{ run: 'true', user: 'ann' }, [SWITCH_USER, 'ProtectHome=read-only']],
    [
      { run: 'sudo systemctl restart a', user: 'www' },
      [`${SWITCH_USER} CAP_AUDIT_WRITE`, 'NoNewPrivileges=no'],
    ],
    [{ run: file('writes.sh', '#!/bin/sh\necho $1 >/srv/reeve-absent/a\n') }, ['ReadWritePaths=-/srv']],
    [{ command: ['touch', '/var/log/reeve-absent.log'] }, ['ReadWritePaths=-/var/log']],
    [{ run: 'git pull', directory: '/opt' }, ['ReadWritePaths=-/opt']],
    [{ run: 'touch /srv/a', writable: ['/data/100% mine'] }, ['ReadWritePaths="-/data/100%% mine"']],
    [{ run: 'touch /srv/a', writable: [] }, undefined],
    [{ run: 'true', writable: ['/root/a'] }, ['ReadWritePaths=-/root/a', 'ProtectHome=read-only']],
  ])('has the directives that %j needs', (fields, directives) => {
    expect(directivesOf(fields)).toEqual(directives);
  });

  it('is omitted only while the installed drop-ins grant every need', () => {
    const directory = folderOfTest();
    const jobs = specs({ run: 'sudo true', user: 'ann', writable: ['/data/100% mine'] });
    const remaining = () => jobsDropIn(jobs, installedDirectives(directory));
    const { text = '' } = remaining() ?? {};
    writeFileSync(join(directory, 'jobs.conf'), text);
    expect(remaining()).toBeUndefined();
    writeFileSync(join(directory, 'override.conf'), '[Service]\nReadWritePaths=\n#ReadWritePaths=/data\n');
    expect(remaining()?.text).toBe(text);
    writeFileSync(
      join(directory, 'z.conf'),
      '[Service]\nReadWritePaths = /a \\\n /data/\nProtectHome=false\n',
    );
    expect(remaining()).toBeUndefined();
  });
});

describe('warnings about jobs', () => {
  const warningsOf = (fields: object) => specs(fields).flatMap((job) => jobWarnings(job, new Date(2e12)));
  const plain = file('plain.sh', 'true\n', 0o644);
  const signers = (name: string, text: string) => ({ run: 'true', signers: file(name, text, 0o644) });

  it.each([
    [{ run: `${folder}/absent.sh -v` }, ['absent.sh']],
    [{ command: ['./absent.sh'], directory: folder }, ["'./absent.sh' does not exist"]],
    [{ run: 'true', directory: `${folder}/absent` }, ['the directory']],
    [{ run: plain }, ['chmod +x']],
    [{ run: `sh ${plain}` }, []],
    [{ run: '$HOME/a.sh' }, []],
    [{ run: `"${file('with space.sh', '')}"` }, []],
    [{ command: ['sh', file('windows.sh', 'true\r\n')] }, ['CR LF']],
    [{ run: 'true', writable: [`${folder}/absent`] }, ["in 'writable' does not exist"]],
    [{ run: 'systemctl restart a', user: 'www' }, ['polkit']],
    [{ run: 'systemctl is-active a', user: 'www' }, []],
    [{ run: 'apt-get -y upgrade' }, ['systemd-run']],
    [{ run: 'systemd-run --wait --pipe apt-get -y upgrade' }, []],
    [{ run: 'true', signers: `${folder}/absent` }, ['does not exist. Every request for the job is refused']],
    [{ run: 'true', signers: 'allowed_signers' }, ['use an absolute path']],
    [signers('good', `ann ${KEY}`), []],
    [signers('mixed', `ann ${KEY}\n${KEY}`), ['mixed:2 allows no signer: the line has no principal']],
    [signers('old', `ann valid-before="20200101" ${KEY}`), ['expired', 'no usable Ed25519 key']],
  ])('reports the problems of %j', (fields, expected) => {
    expect(warningsOf(fields)).toEqual(expected.map((text) => expect.stringContaining(text)));
  });

  it('prints the warnings and the drop-in in config check, which still succeeds', async () => {
    mkdirSync(join(folder, 'state'));
    const jobs = { deploy: { run: plain, writable: ['/reeve-absent'] } };
    const config = file('jobs.json', JSON.stringify({ state_dir: join(folder, 'state'), jobs }), 0o600);
    const { code, stderr } = await run(['config', 'check', '-bind=127.0.0.1', config]);
    expect(code).toBe(0);
    expect(stderr).toContain(`warning: job 'deploy': '${plain}' is not executable`);
    expect(stderr).toContain('    [Service]\n    ReadWritePaths=-/reeve-absent\n');
    const { stdout } = await run(['config', 'check', '-json', '-bind=127.0.0.1', config]);
    expect(JSON.parse(stdout).dropIn).toEqual({
      path: '/etc/systemd/system/reeve.service.d/jobs.conf',
      text: '# The job deploy writes to /reeve-absent.\n[Service]\nReadWritePaths=-/reeve-absent\n',
    });
  });
});
