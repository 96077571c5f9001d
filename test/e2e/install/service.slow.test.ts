import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import type { CommandOutput } from '../../support/lab/shell.ts';
import { publicJobs } from '../../support/public-jobs.ts';

/** Tests the shipped unit under a real systemd, including the permissions of an unprivileged user on the host. */

const ROOT = join(import.meta.dirname, '../../..');
const NOBODY = 65_534;
/** The RPC address of a second agent, which reports the membership from a peer's point of view. */
const PEER = '-rpc-addr=127.0.0.1:7374';

const CONFIG = {
  node_name: 'one',
  bind: '10.88.0.2',
  retry_join: ['10.88.0.3'],
  handlers: { deploy: { run: 'echo the password is sesame', events: ['user:deploy'] } },
};

describe.runIf(canRunLab('the service under systemd'))('the shipped systemd unit', () => {
  let lab: Lab<'one'>;
  let host: Host;

  beforeAll(async () => {
    lab = await startLab(['one']);
    host = lab.hosts.one;
    installBuild(host);
    succeed('ip address add 10.88.0.2/24 dev eth0; ip address add 10.88.0.3/24 dev eth0');
    succeed(`systemd-run --unit=peer reeve run -node=peer -bind=10.88.0.3 ${PEER}`);
    // If the peer is not listening yet, the agent retries its join only after 30 seconds.
    await untilOnHost(() => seen().code === 0);
    configure({ ...CONFIG, tags: { role: 'web' } });
    succeed('systemctl start reeve');
  }, MAX_LAB_START_MS);

  afterAll(() => lab?.close());

  function succeed(script: string): string {
    const { code, text } = host.run(script);
    expect(code, `${script}\n${text}`).toBe(0);
    return text;
  }

  const refused = (script: string): string => {
    const { code, text } = host.as('nobody').run(script);
    expect(code, `${script}\n${text}`).not.toBe(0);
    return text;
  };

  function configure(config: object): void {
    succeed(`cat >/etc/reeve/agent.json <<'EOF'\n${JSON.stringify(config)}\nEOF`);
  }

  const untilOnHost = (check: () => boolean): Promise<void> => host.until(String(check), check);

  /** Returns the shell blocks in a section of a page. Removes `sudo`, because the tests run as root. */
  function blocksBelow(page: string, heading: string): readonly string[] {
    const text = `\n${readFileSync(join(ROOT, page), 'utf8')}`;
    expect(text, page).toContain(`\n${heading}`);
    const [own = ''] = text.slice(text.indexOf(`\n${heading}`) + 1).split('\n## ');
    return [...own.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, block = '']) =>
      block.replaceAll('sudo ', ''),
    );
  }

  const seen = (): CommandOutput => host.run(`reeve members ${PEER}`);
  /** True once both agents list each other. The unit reports readiness before `retry_join` has completed. */
  const hasJoined = (): boolean =>
    /^one .* alive/m.test(seen().text) && /^peer .* alive/m.test(succeed('reeve members'));
  const state = (): string => host.run('systemctl is-active reeve').text.trim();

  /** Installs or removes the drop-in file directly, as configuration management does. */
  async function setSandbox(isOn: boolean): Promise<void> {
    const path = '/etc/systemd/system/reeve.service.d/00-sandbox.conf';
    host.copy(join(ROOT, 'packaging/sandbox.conf'), '/root');
    succeed(isOn ? `install -D -m 644 /root/sandbox.conf ${path}` : `rm ${path}`);
    succeed('systemctl daemon-reload; systemctl restart reeve');
    await untilOnHost(hasJoined);
  }

  it('starts and joins the cluster', async () => {
    expect(state()).toBe('active');
    await untilOnHost(hasJoined);
    expect(succeed('reeve members')).toMatch(/^one .* alive +role=web$/m);
  });

  it('lets another user read the members, and nothing else', () => {
    expect(host.as('nobody').run('reeve members').text).toMatch(/^one .* alive/m);
    succeed('reeve event deploy');
    for (const command of [
      'keys -list',
      'leave',
      'event deploy',
      'query uptime',
      'join 10.88.0.9',
      'monitor',
      'handlers',
      'handlers log deploy',
      'tags -set a=b',
      'force-leave peer',
    ]) {
      const text = refused(`reeve ${command}`);
      expect(text, command).toContain('Permission denied');
      expect(text, command).not.toContain('sesame');
    }
    for (const path of ['/var/lib/reeve', '/run/reeve']) expect(refused(`ls ${path}`)).toContain('denied');
    expect(state()).toBe('active');
  });

  it('runs the documented hosts.sh handler, which can write elsewhere unless the sandbox is on', async () => {
    succeed(blocksBelow('handlers-examples/scripts/README.md', '## Shell scripts to copy')[0] ?? '');
    await untilOnHost(() => succeed('cat /etc/hosts').includes('10.88.0.3 peer # member'));
    const tryOut = 'reeve handlers test etc-hosts -event member-join=peer -run';
    succeed(
      "sed -i 's,/usr/.*/hosts.sh,cat >> /var/log/joined.log,' /etc/reeve/etc-hosts.json; reeve reload",
    );
    succeed(`${tryOut}; grep peer /var/log/joined.log`);
    // Retries would delay the manual run.
    succeed(`sed -i 's/"attempts": 5/"attempts": 1/' /etc/reeve/etc-hosts.json`);
    await setSandbox(true);
    expect(host.run(tryOut).text).toContain('Read-only');
    expect(succeed('reeve handlers log etc-hosts')).toContain('ReadWritePaths=/var/log under');
    succeed("rm /etc/reeve/etc-hosts.*; sed -i '/# member$/d' /etc/hosts");
    await setSandbox(false);
  });

  it('distinguishes new events from startup events, as docs/handler-reference.md shows', async () => {
    succeed(blocksBelow('docs/handler-reference.md', '#### Ignoring startup events')[0] ?? '');
    await untilOnHost(() => succeed('reeve handlers').includes('news'));
    const news = (): string => host.run('journalctl -t news -o cat').text;
    succeed('ip address add 10.88.0.4/24 dev eth0');
    const run = 'reeve run -node=third -bind=10.88.0.4 -rpc-addr=none -rpc-socket=/run/third -join=10.88.0.3';
    succeed(`systemd-run --unit=third ${run}`);
    await untilOnHost(() => news().includes('third'));
    succeed('systemctl restart reeve');
    await untilOnHost(() => host.run('reeve handlers log news').text.split('(start)').length > 2);
    expect(news().trim()).toBe('third');
    succeed('systemctl kill -s INT third; rm /etc/reeve/news.*; systemctl reload reeve');
  });

  it('uses a key installed as in docs/encryption.md, and reports peers that have no key', async () => {
    const blocks = blocksBelow('docs/encryption.md', '## Installing a key manually');
    const [make = '', use = ''] = blocks.map((block) => block.replace(/^.* \| ssh .*\n/m, ''));
    succeed(make + use.replace('restart', 'reload'));
    await untilOnHost(() =>
      host.run('reeve health').text.includes('has a gossip key, but the cluster has none'),
    );
    succeed(use);
    await untilOnHost(() =>
      host
        .run('reeve health')
        .text.includes('10.88.0.3 responds, but has no encryption key, and this node has a key'),
    );
    succeed('rm /etc/reeve/encryption.json; touch /etc/reeve/plain; systemctl restart reeve');
    await untilOnHost(() => /^peer .* alive/m.test(succeed('reeve members')));
  });

  it('extends its sandbox for a recipe with -now, even in a later call, and restarts only once', async () => {
    await setSandbox(true);
    expect(succeed('touch /etc/hosts; reeve recipe add hosts')).toContain('Next: reeve restart -service');
    const later = succeed('reeve recipe add hosts -now');
    expect(later).toContain('nothing was written');
    expect(later).toContain('Ran: reeve restart -service');
    await untilOnHost(() => succeed('cat /etc/hosts').includes('10.88.0.3'));
    expect(succeed('reeve recipe add hosts -now')).not.toContain('Ran: reeve restart -service');
    // `sed -i` replaces the file, but the sandbox grants write access only to the original inode.
    succeed('sed -i /10.88.0.3/d /etc/hosts');
    expect(succeed('reeve recipe add hosts -now')).toMatch(/hosts is up to date \(|To check the status/);
    await untilOnHost(() => succeed('cat /etc/hosts').includes('10.88.0.3'));
    succeed('reeve recipe remove -clean hosts; systemctl daemon-reload; systemctl restart reeve');
    await untilOnHost(() => /^peer .* alive/m.test(succeed('reeve members')));
  });

  it('runs sandboxed jobs with a drop-in', async () => {
    await setSandbox(true);
    succeed(`useradd --create-home shop; install -d -o shop -m 750 /srv/shop; echo v1 >/home/shop/version
      mkdir -p /etc/sudoers.d; echo 'shop ALL=NOPASSWD: /usr/bin/systemctl restart shop' >/etc/sudoers.d/shop
      printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/shop.service`);
    const jobs = {
      restart: { run: 'systemctl restart shop', sandbox: true },
      deploy: {
        run: 'cp ~/version . && sudo systemctl restart shop',
        user: 'shop',
        directory: '/srv/shop',
        sandbox: true,
      },
      stamp: { run: 'touch /srv/shop/stamp', sandbox: true },
    };
    const dropIn = '/etc/systemd/system/reeve.service.d/jobs.conf';
    const restart = 'systemctl daemon-reload && systemctl restart reeve';
    succeed(`echo '${JSON.stringify({ jobs: publicJobs(jobs) })}' >/etc/reeve/jobs.json; ${restart}`);
    succeed('reeve job run restart && systemctl is-active shop && systemctl stop shop');
    for (const job of ['stamp', 'deploy'])
      expect(host.run(`reeve job run ${job}`).text).toContain('sandbox has probably blocked the job');
    const lines = [
      '[Service]',
      'CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_KILL CAP_CHOWN CAP_AUDIT_WRITE',
      'CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_FOWNER CAP_DAC_READ_SEARCH',
      'NoNewPrivileges=no',
      'ProtectHome=read-only',
      'ReadWritePaths=-/srv/shop',
    ];
    succeed(`mkdir -p $(dirname ${dropIn}); cat >${dropIn} <<'EOF'\n${lines.join('\n')}\nEOF\n${restart}`);
    expect(succeed('reeve config check')).not.toMatch(/warning: (?!without a gossip key)/);
    succeed('reeve job run deploy && reeve job run stamp');
    succeed('systemctl is-active shop');
    expect(succeed('cat /srv/shop/version /srv/shop/stamp')).toBe('v1\n');
    succeed(`systemctl stop shop; rm /etc/reeve/jobs.json ${dropIn}`);
    await setSandbox(false);
  });

  it('reloads, and rejects an invalid configuration without changing anything', async () => {
    configure({ ...CONFIG, tags: { role: 'db' } });
    succeed('systemctl reload reeve');
    await untilOnHost(() => succeed('reeve members').includes('role=db'));
    configure({ ...CONFIG, nope: 1 });
    expect(host.run('systemctl reload reeve').code).not.toBe(0);
    await untilOnHost(() => succeed('journalctl -u reeve').includes("unknown key 'nope'"));
    configure({ ...CONFIG, tags: { role: 'db' } });
    expect(succeed('reeve members')).toContain('role=db');
  });

  it('updates its health tag when a checked unit fails and is restarted', async () => {
    const unit = '[Service]\nExecStart=/bin/sleep infinity\n';
    succeed(
      `printf '${unit}' >/etc/systemd/system/web.service; systemctl daemon-reload; systemctl start web`,
    );
    const web = { unit: 'web.service', interval: '1s', failures: 1, passes: 1 };
    configure({ ...CONFIG, tags: { role: 'db' }, checks: { web } });
    succeed('systemctl reload reeve');
    await untilOnHost(() => seen().text.includes('health=passing'));
    succeed('systemctl kill -s KILL web');
    await untilOnHost(() => seen().text.includes('health=failing'));
    await untilOnHost(() => host.run('reeve checks').text.includes('failed (failed)'));
    succeed('systemctl start web');
    await untilOnHost(() => seen().text.includes('health=passing'));
    await untilOnHost(() => host.run('reeve checks').text.includes('active (running)'));
    configure({ ...CONFIG, tags: { role: 'db' } });
    succeed('systemctl reload reeve');
    await untilOnHost(() => !seen().text.includes('health='));
  });

  it('restarts after a crash before its peers declare it failed', async () => {
    const failures = (): number => succeed('journalctl -u peer').split('EventMemberFailed: one').length;
    const before = failures();
    // Only the restarted agent has this tag. Once the peer sees it, the crash can no longer lead to a failure.
    configure({ ...CONFIG, tags: { role: 'restarted' } });
    // The test avoids `kill PID`: the PID is 0 if the agent is not running, which would kill the tests' process group.
    const now = 'python3 -c "import time; print(time.monotonic())"';
    const killedAt = Number(succeed(`${now}; systemctl kill --kill-who=main -s KILL reeve`));
    const secondsUntil = (event: string): number =>
      Number(succeed(`systemctl show -P ${event}TimestampMonotonic reeve`)) / 1e6 - killedAt;
    await untilOnHost(
      () => succeed('systemctl show -P NRestarts reeve').trim() === '1' && state() === 'active',
    );
    await untilOnHost(() => /^one .* alive +role=restarted/m.test(seen().text));
    succeed('journalctl --sync');
    // The shortest back-off is two seconds.
    expect(secondsUntil('ExecMainStart')).toBeLessThan(2);
    // A killed agent has 1.25 seconds to return. On a busy machine, starting Node.js alone can take longer.
    const tookSeconds = secondsUntil('ActiveEnter');
    console.info(`The agent was ready ${tookSeconds.toFixed(2)} s after the kill`);
    if (tookSeconds < 1.25) expect(failures()).toBe(before);
  });

  it('keeps running while its files are replaced, and runs the new program after a restart', () => {
    const home = '/usr/lib/node_modules/reeve';
    succeed(`cp -r ${home} /tmp/new; rm -f /tmp/new/dist/bin/*-v[0-9]*; rm -rf ${home}; mv /tmp/new ${home}`);
    succeed('reeve event deploy');
    succeed('systemctl reload reeve');
    succeed('systemctl restart reeve');
    expect(succeed('reeve members')).toMatch(/^one .* alive/m);
  });

  it('does not rejoin after a leave', async () => {
    await untilOnHost(hasJoined);
    succeed('reeve leave');
    await untilOnHost(() => state() === 'inactive');
    expect(succeed('systemctl show -P Result reeve').trim()).toBe('success');
    await untilOnHost(() => /^one .* left/m.test(seen().text));
    expect(host.run('reeve members').text).toContain("'sudo systemctl enable --now reeve'");
  });

  it('starts although another user has taken the port, and does not leak the key to that user', async () => {
    const listener = `require('net').createServer((socket) => socket.on('data', (bytes) =>
      require('fs').appendFileSync('/tmp/heard', bytes))).listen(7373, '127.0.0.1')`;
    host.as('nobody').run(`touch /tmp/heard; node -e "${listener}" >/dev/null 2>&1 &`);
    await untilOnHost(() => host.run('ss -ltn').text.includes('127.0.0.1:7373'));
    succeed('systemctl start reeve');
    expect(succeed('reeve members')).toMatch(/^one .* alive/m);
    await untilOnHost(() =>
      succeed('journalctl -u reeve -p err').includes(`A process of user ${NOBODY} listens on the RPC port`),
    );
    host.run('reeve keys -install c2VzYW1lc2VzYW1lc2VzYQ==');
    expect(succeed('cat /tmp/heard')).toBe('');
  });

  it('leaves the cluster when it is stopped', async () => {
    await untilOnHost(hasJoined);
    succeed('systemctl stop reeve');
    await untilOnHost(() => /^one .* left/m.test(seen().text));
  });
});
