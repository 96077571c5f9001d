import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const DROP_INS = '/etc/systemd/system/reeve.service.d';
/** The agent of `web` cannot be reached at a default address, or without its key. */
const WEB_CONFIG = {
  start_join: ['10.0.0.1'],
  rpc_addr: '127.0.0.1:7474',
  rpc_auth: 'secret',
  rpc_socket: '/run/reeve/other.sock',
  jobs: { nap: { run: 'touch /var/lib/reeve/nap; sleep 4', sandbox: true, signers: 'none' } },
  duties: { cron: {} },
};
const CLIENT = 'reeve() { SERF_RPC_ADDR=127.0.0.1:7474 SERF_RPC_AUTH=secret command reeve "$@"; }';

describe.runIf(canRunLab('the test of changes to the service'))('a change to the running service', () => {
  let lab: Lab<'peer' | 'web'>;
  let peer: Host;
  let web: Host;
  const ask = (script: string): string => web.run(`${CLIENT}; ${script}`).text;
  const writeDropIn = (lines: string): string =>
    web.succeed(`mkdir -p ${DROP_INS}; printf '[Service]\\n${lines}\\n' >${DROP_INS}/site.conf`);
  const expectUnnoticed = (): void => {
    expect(peer.succeed('journalctl -u reeve')).not.toMatch(/EventMember(?:Leave|Failed)/);
    expect(ask('reeve members -status=alive')).toMatch(/peer/);
  };

  beforeAll(async () => {
    lab = await startLab(['peer', 'web']);
    ({ peer, web } = lab.hosts);
    for (const host of [peer, web]) installBuild(host);
    peer.succeed(`echo '{"duties": {"cron": {}}}' >/etc/reeve/site.json; systemctl start reeve`);
    web.succeed(
      `umask 077; echo '${JSON.stringify(WEB_CONFIG)}' >/etc/reeve/site.json; systemctl start reeve`,
    );
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('fails a refused reload, and warns until a reload succeeds', () => {
    web.succeed(`echo '{"log_level": "loud"}' >/etc/reeve/z.json`);
    expect(web.run('systemctl reload reeve').code).toBe(1);
    expect(ask('reeve health')).toContain('the last reload failed');
    expect(ask('reeve reload')).toContain('Invalid log level');
    web.succeed(`echo '{"tags": {"a": "b"}, "profile": "wan"}' >/etc/reeve/z.json; systemctl reload reeve`);
    expect(ask('reeve members')).toContain('a=b');
    expect(ask('reeve reload')).toMatch(/after a restart.*: profile/);
    web.succeed('rm /etc/reeve/z.json; reeve reload -service');
    expect(ask('reeve health')).not.toContain('reload');
  });

  it('warns about a drop-in until the service has restarted, which waits for a job and outlives its caller', async () => {
    // Only a sandboxed agent runs the job as its child.
    web.succeed('reeve sandbox on');
    writeDropIn('Environment=SITE=1');
    const warning = /site\.conf is not in effect.*reeve restart -service/s;
    expect(web.succeed('reeve config check')).toMatch(warning);
    expect(ask('systemctl daemon-reload; reeve restart; reeve health')).toMatch(warning);
    peer.succeed('reeve duty move cron web');
    const job = peer.succeedAsync('reeve job run nap');
    await web.until('the job', () => web.run('test -e /var/lib/reeve/nap').code === 0);
    web.succeed(`reeve restart -service >/dev/null 2>&1 &
      until systemctl list-units 'reeve-restart-*' | grep -q activating; do sleep 0.1; done; kill -KILL $!`);
    await job;
    await web.until('the restart', () =>
      web.run(`journalctl -u 'reeve-restart-*'`).text.includes(`in effect: ${DROP_INS}/site.conf`),
    );
    expect(ask('reeve health; reeve config check')).not.toContain('not in effect');
    await peer.until('the duty', () => peer.succeed('reeve duty').includes('cron is owned by peer'));
    expectUnnoticed();
  });

  it('adds a recipe to the open unit with a reload, and replaces /etc/hosts atomically', () => {
    web.succeed('reeve sandbox off');
    const inode = web.succeed('stat -c %i /etc/hosts');
    expect(web.succeed('exec 3</etc/hosts; reeve recipe add hosts -now')).not.toContain(
      'Ran: reeve restart -service',
    );
    expect(web.succeed('stat -c %i /etc/hosts')).not.toBe(inode);
    web.succeed(`test ! -e ${DROP_INS}/hosts.conf; reeve recipe remove -now -clean hosts`);
  });

  it('applies the drop-in of a recipe with the complete member list and the tags, and removes it when stale', async () => {
    web.succeed('reeve sandbox on');
    expect(ask('reeve tags -set kept=1; reeve recipe add hosts -now')).toContain(
      'Ran: reeve restart -service',
    );
    await web.until('the hosts file', () => web.succeed('cat /etc/hosts').includes('# END reeve'));
    expect(web.succeed('cat /etc/hosts')).toMatch(/10\.0\.0\.1\s+peer/);
    expect(ask('reeve members')).toContain('kept=1');
    expect(web.succeed(`rm ${DROP_INS}/00-sandbox.conf; reeve sandbox`)).toContain('was started with it');
    expect(web.succeed('reeve recipe add hosts -now')).toMatch(
      /Removed the drop-in.*Ran: reeve restart -service/s,
    );
    expect(web.succeed('reeve recipe remove -now -clean hosts')).toContain('Ran: reeve reload -service');
    expect(web.succeed('journalctl -u reeve')).not.toContain('Shutdown without a Leave');
    expectUnnoticed();
  });

  it('reports that the program of a recipe is stopped, or that it rejects the rendered file', async () => {
    const add = 'reeve recipe add haproxy -tag kept=1 -now';
    const stopped = web.run(`systemctl stop haproxy; ${add}`);
    expect([stopped.code, stopped.text]).toEqual([0, expect.stringContaining('haproxy is not running')]);
    expect(ask('reeve health')).toContain('haproxy is not running');
    peer.succeed('reeve tags -set kept=1');
    await web.until(
      'the second server',
      () => web.run('grep "server peer" /etc/haproxy/haproxy.cfg').code === 0,
    );
    const drain = peer.run('reeve maint on -wait && reeve maint off');
    expect([drain.code, drain.text]).toEqual([0, expect.stringContaining('on web: haproxy is not running')]);
    web.succeed('systemctl start haproxy');
    await web.until('the end of the problem', () => !ask('reeve health').includes('is not running'));
    const rejected = web.run(`${add} -set server=bogus`);
    expect(rejected.text).toMatch(/haproxy does not work yet.*\nhaproxy: FAILED: .*bogus/s);
    expect(rejected.code).toBe(1);
    web.succeed('reeve recipe remove -now -clean haproxy');
  });

  it.each([
    ['names a missing path', 'ReadWritePaths=/missing', /\/missing/],
    ['has an unknown flag', 'ExecStart=\nExecStart=reeve run -bogus', /bogus/],
    ['is invalid', 'ExecStart=/bin/true', /systemd rejects the unit/],
  ])('restores the previous drop-in if the new one %s', (_condition, lines, reason) => {
    writeDropIn(lines);
    const { code, text } = web.run('reeve restart -service');
    expect(text).toMatch(reason);
    expect(code).toBe(1);
    expect(web.succeed(`cat ${DROP_INS}/site.conf`)).toContain('SITE=1');
    expect(web.succeed(`cat ${DROP_INS}/site.conf.failed`)).toContain(lines);
    expect(ask('reeve health')).not.toContain('not in effect');
    expectUnnoticed();
  });

  it('backs off if systemd cannot set up the unit', () => {
    writeDropIn('ReadWritePaths=/missing');
    web.succeed('systemctl daemon-reload; systemctl stop reeve; systemctl start --no-block reeve');
    web.succeed('until [ "$(systemctl show -P NRestarts reeve)" != 0 ]; do sleep 0.1; done; sleep 5');
    expect(Number(web.succeed('systemctl show -P NRestarts reeve'))).toBeLessThanOrEqual(4);
  });
});
