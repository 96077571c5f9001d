import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { SYSTEMS } from '../../support/lab/image.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { publicJobs } from '../../support/public-jobs.ts';

const SECRET = `s3cret $HOME %n 'é'\n`;
const ESCAPING =
  'timeout 900 sleep 901 & setsid sleep 902 & sudo -u admin sleep 903 & systemd-run -q --scope sleep 905 &';
/**
 * Opens a session as `su -` does through pam_systemd, which the lab's hosts lack, and detaches a process in it.
 * The session's leader exits as soon as an older process of the job is killed.
 */
const LOGIN = `systemd-run -q --scope sleep 907 |
  sh -c 'mkdir -p /run/systemd/sessions; echo LEADER=$$ >/run/systemd/sessions/c9
  exec systemd-run -q --scope --unit=session-c9 sh -c "env -i setsid -f sleep 906; read _"' &`;
const REPLACE_LIBC = 'for f in /usr/lib/*/libc.so.6; do cp $f $f.new; mv $f.new $f; done';
const SYSTEMD_RUN_239 = `#!/bin/sh
case "$*" in *OOMPolicy*) echo Unknown assignment: OOMPolicy=continue >&2; exit 1 ;; esac
exec /usr/bin/systemd-run "$@"`;
const JOBS = {
  show: {
    run: 'printf "[%s]" "$@" "$TOKEN" "$(id -un)" "$PWD" "$(umask)" "$(cat /dev/stdin)" >/dev/stdout',
    user: 'admin',
    directory: '/home/admin',
    environment: { set: { TOKEN: SECRET } },
  },
  gated: { run: 'echo before; until rm /srv/gate 2>/dev/null; do sleep 0.1; done; echo after; exit 3' },
  restart: { run: 'reeve restart && reeve restart -service', drain: true, drain_wait: '0s' },
  slow: { run: `${ESCAPING} ${LOGIN} trap '' TERM; sleep 904`, timeout: '2s', stop_grace: '1s' },
  endless: { run: `${ESCAPING} trap 'echo bye; exit' TERM; echo before; wait` },
  daemon: { run: 'while echo tick; do date +%N >/srv/tick; sleep 0.1; done & exit 1', timeout: '1s' },
  long: { run: 'seq 500000' },
  upgrade: { run: `${REPLACE_LIBC}; needrestart -l; env --version` },
  touch: { run: 'touch /srv/file' },
  sandboxed: { run: 'touch /srv/file', sandbox: true },
  confined: { run: 'id -un; cat /proc/self/cgroup /proc/self/status', user: 'admin', sandbox: true },
};

const onEachSystem = describe.runIf(canRunLab('the test of jobs in units')).each(SYSTEMS);

onEachSystem('a job of the systemd service on $name', ({ image, isRecent }) => {
  let lab: Lab<'web'>;
  let web: Host;
  const start = (job: string): string => web.succeed(`reeve job run -detach ${job} 2>/dev/null`).trim();
  const resultOf = (id: string): unknown =>
    JSON.parse(
      web.run(`reeve job status -follow ${id} &>/dev/null; reeve job status -json ${id} 2>/dev/null`).text,
    ).targets[0];
  const untilOutput = (id: string): Promise<void> =>
    web.until('the output', () => web.run(`reeve job logs ${id} web`).text.includes('before'));
  const sleepers = (): string => web.run('pgrep -a -x sleep | grep " 90[0-9]"').text;
  const units = (): string => web.succeed('systemctl list-units --all --plain --no-legend "reeve-job-*"');

  beforeAll(async () => {
    lab = await startLab(['web'], { image: image() });
    ({ web } = lab.hosts);
    installBuild(web);
    const config = Buffer.from(JSON.stringify({ jobs: publicJobs(JOBS) })).toString('base64');
    web.succeed(`echo ${config} | base64 -d >/etc/reeve/site.json; systemctl enable --now reeve`);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('gets its arguments, environment, user, directory and input, which systemd never sees', () => {
    const id = web
      .succeed(`echo in | reeve job run -detach show '$HOME' '%n' '' -Sx $'a\\nb' 2>/dev/null`)
      .trim();
    expect(resultOf(id)).toMatchObject({ state: 'succeeded' });
    expect(web.succeed(`reeve job logs ${id} web`)).toBe(
      `[$HOME][%n][][-Sx][a\nb][${SECRET}][admin][/home/admin][0022][in]`,
    );
    expect(web.succeed('journalctl -o verbose')).not.toContain('s3cret');
    expect(web.succeed('ls /var/lib/reeve/job-units') + units()).toBe('');
  });

  it('gets a sandboxed unit on request', () => {
    expect(web.run('reeve job run sandboxed').text).toContain('Read-only file system');
    const id = start('confined');
    expect(resultOf(id)).toMatchObject({ state: 'succeeded' });
    expect(web.succeed(`reeve job logs ${id} web`)).toMatch(
      /^admin\n.*reeve-job-.*CapPrm:\t0+\n.*NoNewPrivs:\t1/s,
    );
  });

  it('fails if its sandboxed unit cannot start', () => {
    web.succeed('ln -s /bin/false /usr/local/bin/systemd-run');
    const result = resultOf(start('sandboxed'));
    web.succeed('rm /usr/local/bin/systemd-run; test ! -e /srv/file');
    expect(result).toMatchObject({ state: 'failed', reason: expect.stringContaining('its sandboxed unit') });
  });

  it('keeps the start and the end of a long output', () => {
    const id = start('long');
    web.succeed(`reeve job status -follow ${id} >/dev/null; reeve job logs ${id} web >/srv/log
      cmp <(head -n 9000 /srv/log; tail -n 100000 /srv/log) <(seq 9000; seq 400001 500000)`);
  });

  it('gets a unit from a systemd that lacks OOMPolicy', () => {
    const path = '/usr/local/bin/systemd-run';
    web.succeed(`echo '${SYSTEMD_RUN_239}' >${path}; chmod +x ${path}`);
    expect(resultOf(start('touch'))).toMatchObject({ state: 'succeeded' });
    web.succeed(`rm ${path} /srv/file`);
  });

  it('outlives the agent, and the next agent collects its output and exit code', async () => {
    const id = start('gated');
    await untilOutput(id);
    web.succeed(`reeve restart; kill -9 $(systemctl show -P MainPID reeve); systemctl restart reeve
      systemctl stop reeve; touch /srv/gate`);
    await web.until('the end of the unit', () => units() === '');
    web.succeed('systemctl start reeve');
    expect(resultOf(id)).toMatchObject({ state: 'failed', reason: 'exit status 3' });
    expect(web.succeed(`reeve job logs ${id} web`)).toBe('before\nafter\n');
  });

  it('restarts the agent, which then ends the drain', () => {
    const id = start('restart');
    const isOver = (): boolean => web.run('journalctl -u reeve').text.includes(`${id}: succeeded`);
    return web.until('the result', isOver).then(() => {
      expect(web.succeed(`reeve job logs ${id} web`)).toContain('Restart complete');
    });
  });

  it('loses every process at its timeout, even while no agent runs', async () => {
    const id = start('slow');
    await web.until('the script', () => sleepers().includes('904'));
    web.succeed('systemctl stop reeve');
    await web.until('the end of the unit', () => units() === '');
    const survivors = sleepers();
    web.succeed('systemctl start reeve');
    expect(survivors).toBe('');
    expect(resultOf(id)).toMatchObject({
      state: 'timed-out',
      reason: 'terminated after its timeout of 2s',
    });
  });

  it('loses every process when the run is cancelled', async () => {
    const id = start('endless');
    await untilOutput(id);
    web.run(`reeve job cancel -kill ${id}`);
    expect(resultOf(id)).toMatchObject({ reason: 'terminated because the run was cancelled' });
    expect(sleepers()).toBe('');
    expect(web.succeed(`reeve job logs ${id} web`)).toContain('bye');
  });

  it('leaves its daemon running', () => {
    expect(resultOf(start('daemon'))).toMatchObject({ reason: 'exit status 1' });
    web.succeed('systemctl restart reeve; sleep 1; rm /srv/tick');
    return web.until('the daemon', () => web.run('test -e /srv/tick').code === 0);
  });

  if (isRecent) {
    it('survives needrestart after an upgrade of the C library, as does the agent', () => {
      const invocation = (): string => web.succeed('systemctl show -P InvocationID reeve');
      const before = invocation();
      const id = start('upgrade');
      expect(resultOf(id)).toMatchObject({ state: 'succeeded' });
      expect(web.succeed(`reeve job logs ${id} web`)).toMatch(/deferred:.* reeve\.service.*uu_env/s);
      expect(invocation()).toBe(before);
    });
  }

  it('has an unknown result after a power cut', async () => {
    const id = start('gated');
    await untilOutput(id);
    await web.cutPower();
    await web.powerOn();
    expect(resultOf(id)).toMatchObject({ state: 'unknown' });
  });
});
