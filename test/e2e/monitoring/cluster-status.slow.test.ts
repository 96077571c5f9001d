import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const NAMES = ['admin', 'lb', 'web1', 'web2', 'web3'] as const;
/** A changed file is reported after a minute. */
const MAX_REPORT_MS = 100_000;

const FAULTS = [
  /- lb: .*haproxy.* not running/,
  /- web1: .*handler 'flush'/,
  /- web2: .*(saved?|writ)/,
  /- web3: .*configuration/,
];

describe.runIf(canRunLab('cluster status'))('reeve status on an unaffected host', () => {
  let lab: Lab<(typeof NAMES)[number]>;

  beforeAll(async () => {
    lab = await startLab(NAMES);
    const { admin, web1, web2 } = lab.hosts;
    const hosts = Object.values(lab.hosts);
    for (const host of hosts) installBuild(host);
    web1.succeed(
      `echo '{"handlers":{"flush":{"run":"exit 1","events":["user:hello"]}}}' >/etc/reeve/flush.json`,
    );
    web2.succeed('mkdir -p /var/lib/reeve && mount -t tmpfs -o size=1m,mode=700 tmpfs /var/lib/reeve');
    admin.succeed('systemctl start reeve');
    const config = JSON.stringify({ retry_join: [admin.address], tags: { role: 'web' } });
    const start = `echo '${config}' >/etc/reeve/reeve.json; systemctl start reeve`;
    await Promise.all(hosts.filter((host) => host !== admin).map((host) => host.succeedAsync(start)));
    for (const host of hosts)
      await host.until(
        'all have joined',
        () => host.succeed('reeve members').match(/alive/g)?.length === NAMES.length,
      );
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('names four simultaneous faults, each with its host', { timeout: 2 * MAX_REPORT_MS }, async () => {
    const { admin, lb, web2, web3 } = lab.hosts;
    web3.succeed(`echo '{"tags":{"rack":"7"}}' >/etc/reeve/rack.json`);
    lb.succeed(
      'systemctl start haproxy && reeve recipe add haproxy -set bind=:80 -now && systemctl stop haproxy',
    );
    expect(web2.run('cat /dev/zero >/var/lib/reeve/filler').code).toBe(1);
    admin.succeed('reeve event hello');
    admin.run('reeve setting set color green');

    const unwrapped = () => admin.succeed('reeve status').replaceAll('\n    ', ' ');
    await expect
      .poll(unwrapped, { timeout: MAX_REPORT_MS, interval: 3_000 })
      .toSatisfy((text: string) => FAULTS.every((fault) => fault.test(text)));
    expect(admin.run('reeve health -all').code).toBeGreaterThan(0);
    expect(admin.succeed('reeve health || true')).not.toMatch(/haproxy|flush/);
  });
});
