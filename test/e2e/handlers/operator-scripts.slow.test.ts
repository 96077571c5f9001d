import { execSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { blocksUnder } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Runs ordinary root scripts as handlers of the packaged service, and migrates a host from Debian's Serf service. */

const SERF_UNIT = '/lib/systemd/system/serf.service';

/** Each entry has the handler's command, which receives the payload in `$word`, and a command that verifies its effect. */
const HANDLERS = {
  append: ['echo "192.0.2.1 $word" >> /etc/hosts', 'getent hosts $word'],
  sed: ['sed -i "1i 192.0.2.2 sed-$word" /etc/hosts', 'getent hosts sed-$word'],
  log: ['echo $word >> /var/log/events.log', 'grep $word /var/log/events.log'],
  haproxy: [
    'printf "listen $word\\n bind /run/haproxy/$word\\n" >> /etc/haproxy/haproxy.cfg; systemctl reload haproxy',
    'test -S /run/haproxy/$word',
  ],
  tmp: ['touch /tmp/$word', 'test -f /tmp/$word'],
  home: ['touch "$HOME/$LOGNAME-$word"', 'test -f /root/root-$word'],
  user: ['touch $word', 'test "$(stat -c %U /home/admin/$word)" = admin'],
  route: ['ip route add blackhole 192.0.2.9', 'ip route del blackhole 192.0.2.9'],
};

const NEW_CERTIFICATE = 'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lb -keyout -';
const privateCertificate = () => `
cd /etc/haproxy; mkdir -m 700 certs
echo '${execSync(NEW_CERTIFICATE, { stdio: 'pipe' })}' > certs/site.pem
chown -R haproxy: certs
printf 'frontend tls\\n bind :443 ssl crt /etc/haproxy/certs/site.pem\\n default_backend web\\nbackend web\\n' >> haproxy.cfg
systemctl restart haproxy`;

const hasSerf = existsSync(SERF_UNIT);
if (!hasSerf)
  console.warn("Skipped: the migration from Serf's service, because Debian's serf is not installed");

describe.runIf(canRunLab("the operator's scripts"))("the operator's scripts under the service", () => {
  let lab: Lab<'lb' | 'web1' | 'old'>;
  let lb: Host;
  let web1: Host;

  const untilSucceeds = (host: Host, script: string) => host.until(script, () => host.run(script).code === 0);

  beforeAll(async () => {
    lab = await startLab(['lb', 'web1', 'old']);
    ({ lb, web1 } = lab.hosts);
    const all = Object.values(lab.hosts);
    copyDebianPackage(all, '/root');
    await Promise.all(
      all.map((host) => host.succeedAsync('dpkg -i /root/*.deb; touch /etc/reeve/plain; ! command -v node')),
    );
    lb.succeed(privateCertificate());
    const handlers = Object.entries(HANDLERS).map(([name, [run]]) => [
      name,
      {
        run: `read word; ${run}`,
        events: [`user:${name}`],
        ...(name === 'user' && { user: 'admin', directory: '/home/admin' }),
      },
    ]);
    lb.succeed(
      `printf %s '${JSON.stringify({ handlers: Object.fromEntries(handlers) })}' > /etc/reeve/own.json`,
    );
    const [hosts, haproxy = ''] = blocksUnder(
      'handlers-examples/scripts/README.md',
      '## Shell scripts to copy',
      'sh',
    );
    lb.admin.succeed(haproxy);
    lb.admin.succeed(hosts);
    web1.succeed(
      `echo '{ "retry_join": ["${lb.address}"], "tags": { "role": "web" } }' > /etc/reeve/own.json`,
    );
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  /** Joins a new member and removes it again. Waits until the shell examples on `host` have applied each change. */
  async function examplesFollow(host: Host, name: string): Promise<void> {
    const files = '/etc/hosts /etc/haproxy/haproxy.cfg';
    web1.succeed(
      `echo '{ "node_name": "${name}" }' > /etc/reeve/name.json; rm -rf /var/lib/reeve; systemctl start reeve`,
    );
    await untilSucceeds(host, `test $(cat ${files} | grep -c ' ${name} .*# member') = 2`);
    web1.succeed('reeve leave; systemctl stop reeve');
    await untilSucceeds(host, `test $(cat ${files} | grep -c ' ${name} .*# member') = 0`);
  }

  async function allHaveTheirEffect(word: string): Promise<void> {
    // hosts.sh replaces /etc/hosts, which would undo a concurrent edit.
    lb.succeed('reeve handlers wait');
    for (const [name, [, effect]] of Object.entries(HANDLERS)) {
      lb.succeed(`reeve event ${name} ${word}`);
      await untilSucceeds(lb, `word=${word}; ${effect}`);
    }
    await examplesFollow(lb, `web-${word}`);
  }

  it('take effect on a new installation', () => allHaveTheirEffect('before'));

  it('take effect after recipes are added without a restart or a drop-in', async () => {
    const pid = lb.succeed('systemctl show -p MainPID reeve');
    lb.succeed('reeve recipe add hosts -now');
    // The script takes no lock, so the recipe must not write the file for the same event.
    lb.succeed('reeve recipe add haproxy -set backend=api -tag role=api -now');
    lb.succeed('reeve recipe add address -set address=10.0.0.100/32 -set interface=eth0 -now');
    await untilSucceeds(lb, 'ip address | grep 10.0.0.100');
    expect(lb.succeed('systemctl show -p MainPID reeve')).toBe(pid);
    expect(lb.succeed('systemctl cat reeve')).not.toContain('The recipe');
    await allHaveTheirEffect('after');
  });

  it.runIf(hasSerf)("work under Debian's Serf service, and unchanged after the migration", async () => {
    const { old } = lab.hosts;
    old.copy('/usr/bin/serf', '/usr/bin');
    old.copy(SERF_UNIT, '/lib/systemd/system');
    const config = {
      retry_join: [lb.address],
      event_handlers: ['/etc/serf/hosts.sh', '/etc/serf/haproxy.sh', 'user=serf members > /root/members'],
    };
    old.succeed(`
      install -D -t /etc/serf /usr/share/doc/reeve/handlers-examples/scripts/*.sh
      printf 'listen web\\n bind :80\\n' >> /etc/haproxy/haproxy.cfg
      echo '${JSON.stringify(config)}' > /etc/serf/config.json
      systemctl enable --now serf`);
    await untilSucceeds(old, 'grep "lb # member" /etc/hosts');
    await examplesFollow(old, 'under-serf');

    const [migrate, verify = ''] = blocksUnder('docs/coming-from-serf.md', '## Migrate a host', 'sh');
    old.succeed(migrate);
    await untilSucceeds(old, 'reeve members -status=alive | grep ^lb');
    old.succeed(verify);
    await examplesFollow(old, 'under-reeve');
    old.succeed('reeve event list');
    await untilSucceeds(old, 'grep ^lb /root/members');
  });

  it('run as the user reeve after the steps for a service without root', async () => {
    web1.succeed(
      `echo '{ "event_handlers": ["user=id -un > /tmp/user"] }' > /etc/reeve/own.json; rm -rf /var/lib/reeve; reeve init`,
    );
    web1.admin.succeed(blocksUnder('packaging/README.md', '## Running without root', 'sh')[0]);
    web1.succeed('systemctl reload reeve; reeve keys -rotate; reeve health; reeve event who');
    await untilSucceeds(web1, 'grep -x reeve /tmp/user');
  });
});
