import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { hasCommit, previousDebianPackage } from '../../support/host/earlier-release.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { onTerminal, withSsh } from '../../support/lab/operator.ts';
import { PREVIOUS } from '../../support/releases.ts';

/** A plain cluster of the previous release upgrades, scales out, and gets a key. Each test continues with the cluster of the previous one. */

const WHAT = 'the upgrade of a plain cluster';
const MAX_BUILD_MS = 300_000;
const SITE = JSON.stringify({
  retry_join: ['10.0.0.1'],
  retry_interval: '1s',
  handlers: { up: { events: ['query:up'], run: 'echo yes' } },
  event_handlers: ['member-join,member-leave,member-failed,member-update=cat >>/srv/events'],
});
const FORGET_CLUSTER = 'systemctl stop reeve; rm -rf /var/lib/reeve /etc/reeve/plain /etc/reeve/site.json';

const install = (host: Host, release: 'old' | 'new'): Promise<string> =>
  host.succeedAsync(`dpkg -i /opt/${release}/*.deb`);
const hasFile = (host: Host): boolean => host.run('test -e /etc/reeve/plain').code === 0;
const aliveOn = (host: Host): string =>
  host.run('reeve members -status=alive | cut -d" " -f1 | sort | xargs').text.trim();
const statusOf = (host: Host): string => host.succeed('systemctl show -P StatusText reeve').trim();

describe.runIf(canRunLab(WHAT) && hasCommit(PREVIOUS.commit, WHAT))(WHAT, { timeout: 240_000 }, () => {
  const work = folderOfFile();
  let lab: Lab<'lb' | 'web1' | 'web2'>;
  let members: Host[];
  const events = (): string[] => members.map((host) => host.succeed('cat /srv/events'));

  beforeAll(async () => {
    const earlier = previousDebianPackage(work);
    lab = await startLab(['lb', 'web1', 'web2']);
    members = [lab.hosts.lb, lab.hosts.web1];
    copyDebianPackage(Object.values(lab.hosts), '/opt/new');
    for (const host of members) {
      host.copy(earlier, '/opt/old');
      await install(host, 'old');
      await host.succeedAsync(
        `echo '${SITE}' >/etc/reeve/site.json; touch /etc/reeve/plain; systemctl enable --now reeve`,
      );
    }
    const hasBoth = (text: string): boolean => text.includes('lb') && text.includes('web1');
    for (const host of members)
      await host.until('both joins', () => hasBoth(host.run('cat /srv/events').text));
  }, MAX_LAB_START_MS + MAX_BUILD_MS);
  afterAll(() => lab?.close());

  it('upgrades, rolls back and upgrades again without a member event', async () => {
    const before = events();
    for (const release of ['new', 'old', 'new'] as const)
      for (const host of members) expect(await install(host, release)).not.toContain('/etc/reeve/plain');
    expect(await lab.hosts.lb.succeedAsync('reeve query up')).toContain('Total Responses: 2');
    expect(events()).toEqual(before);
    for (const host of members) expect(host.succeed('reeve health')).toMatch(/^OK/);
  });

  it('keeps a new host with retry_join closed, and says so everywhere, until the file exists', async () => {
    const { lb, web2 } = lab.hosts;
    await install(web2, 'new');
    web2.succeed(`echo '${SITE}' >/etc/reeve/site.json; systemctl enable --now reeve`);
    await web2.until('the status', () => statusOf(web2).includes('touch /etc/reeve/plain'));
    expect(web2.succeed('journalctl -u reeve -p err')).toContain('touch /etc/reeve/plain');
    expect(web2.succeed('reeve config check')).toContain('The service is closed');
    expect(web2.run('reeve health').text).toContain('touch /etc/reeve/plain');
    expect(web2.run('reeve health -ready').code).not.toBe(0);
    expect(web2.run('reeve query up').text).toContain("Response from 'web2': yes");
    expect(lb.run('reeve join 10.0.0.3').text).toContain('refuses all gossip');
    expect(aliveOn(lb)).toBe('lb web1');

    expect(web2.run('touch /etc/reeve/plain; reeve health').text).not.toContain('touch');
    await web2.until('the join', () => aliveOn(web2) === 'lb web1 web2' && statusOf(web2) === '');
    expect(web2.succeed('reeve health -ready; reeve config check')).not.toContain('closed');
  });

  it('warns after the file is deleted, and does not create it again', async () => {
    const { web1 } = lab.hosts;
    expect(web1.run('rm /etc/reeve/plain; reeve health').text).toContain('/etc/reeve/plain is missing');
    expect(web1.run('reeve restart')).toEqual({ code: 1, text: expect.stringContaining('plain is missing') });
    expect(aliveOn(web1)).toBe('lb web1 web2');
    web1.succeed('systemctl restart reeve');
    expect(web1.run('reeve event deploy')).toEqual({
      code: 1,
      text: expect.stringContaining('Nothing was sent'),
    });
    expect([hasFile(web1), aliveOn(web1)]).toEqual([false, 'web1']);
    web1.succeed('touch /etc/reeve/plain');
    for (const host of Object.values(lab.hosts))
      await host.until('the return', () => aliveOn(host) === 'lb web1 web2');
  });

  it("encrypts the cluster with the manual's script, which resumes after a failure, without a member event", async () => {
    const { lb, web2 } = lab.hosts;
    const all = Object.values(lab.hosts);
    const [script] = blocksUnder('docs/encryption.md', '## From a plaintext to an encrypted cluster', 'sh');
    const encrypt = (...names: string[]): Promise<string> => withSsh(lb, all, script, ...names);
    await Promise.all(all.map((host) => host.succeedAsync('reeve handlers wait')));
    const before = events();
    await expect(encrypt('lb', 'web1')).rejects.toThrow('does not list exactly 2 members');
    web2.succeed('echo broken >/etc/reeve/broken.json');
    await expect(encrypt('lb', 'web1', 'web2')).rejects.toThrow('broken.json');
    web2.succeed('rm /etc/reeve/broken.json');
    expect(await encrypt('lb', 'web1', 'web2')).toContain('The cluster is encrypted');
    expect(lb.succeed('reeve keys -list')).toContain('[3/3]');
    expect(all.map(hasFile)).toEqual([false, false, false]);
    expect(lb.succeed('reeve config check')).not.toContain('plaintext');
    expect(events()).toEqual(before);
  });

  it('gives true advice for a stopped member, and for a token whose host is closed', async () => {
    const { lb, web1, web2 } = lab.hosts;
    const token = lb.succeed('reeve token -q').trim();
    const refusal = web1.run('systemctl stop reeve; reeve admit 10.0.0.3 n17ap-504xc-xz0we-ve6tn').text;
    expect([refusal.includes('systemctl enable --now reeve'), refusal.includes('init')]).toEqual([
      true,
      false,
    ]);
    for (const host of [lb, web1, web2])
      host.succeed(`${FORGET_CLUSTER}; rm /etc/reeve/keyring /etc/reeve/encryption.yaml`);
    lb.succeed('systemctl start reeve');
    expect(web2.run(`reeve join ${token}`).text).toContain("not a member of the token's cluster");
  });

  it('takes a Serf user from two started services to an encrypted cluster with one pasted line', async () => {
    const { lb, web1 } = lab.hosts;
    for (const host of members) host.succeed('reeve sandbox on; systemctl restart reeve');
    const joining = onTerminal(web1, 'sudo agent join 10.0.0.1');
    const printed = await joining.printedAdmit();
    expect(printed).toContain('sudo agent init && ');
    await onTerminal(lb, printed).ended;
    await joining.ended;
    expect([aliveOn(lb), statusOf(lb), statusOf(web1)]).toEqual(['lb web1', '', '']);
    for (const host of members) expect(host.succeed('reeve health')).toMatch(/^OK/);
  });
});
