import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '../../../src/base/release.ts';
import { folderOfFile } from '../../support/folder.ts';
import { hasCommit, previousDebianPackage } from '../../support/host/earlier-release.ts';
import { addRecipes, START_APP } from '../../support/lab/balancer-pair.ts';
import { addEventHandlers, expectEachEventOnce, startSending } from '../../support/lab/event-stream.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';
import { PREVIOUS } from '../../support/releases.ts';

/**
 * The previous release builds an encrypted site with two balancers and a virtual IP. Its hosts then change their package
 * one at a time, as the changelog says, while a client sends requests to the virtual IP and every host sends events.
 * Each test continues with the cluster of the one before.
 */

const WHAT = 'a rolling upgrade of a site with a virtual IP';
const VIRTUAL_IP = '10.0.0.100';
const MAX_BUILD_MS = 300_000;
const REQUESTS_PER_SECOND = 20;
/** Several leases, so that each mix of releases must renew the duty. */
const MIXED_SECONDS = 5;
/** Longer than failure detection and the grace period together. */
const SETTLE_SECONDS = 20;

const INSTALL = 'apt-get install -y --allow-downgrades';
const AFTER_ROLLBACK = 'reeve config check';

/** The kernel reports every change, so even a gap between two requests shows. */
const WATCH_ADDRESSES = `systemd-run --unit=addresses sh -c 'exec ip -oneline monitor address >/srv/addresses'`;

function startBalancer(servers: readonly Host[]): string {
  return `
sed -i -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
cat >>/etc/haproxy/haproxy.cfg <<END
listen app
  bind :80
${servers.map(({ name, address }) => `  server ${name} ${address}:9000 check`).join('\n')}
END
systemctl enable haproxy; systemctl restart haproxy`;
}

describe.runIf(canRunLab(WHAT) && hasCommit(PREVIOUS.commit, WHAT))(WHAT, { timeout: 300_000 }, () => {
  const work = folderOfFile();
  let lab: Lab<'owner' | 'standby' | 'web'>;
  let hosts: Host[];
  let load: Load;

  const hasAddress = (host: Host): boolean => host.succeed('ip address').includes(`${VIRTUAL_IP}/`);
  const addressChanges = (host: Host): string[] =>
    host
      .succeed('systemctl is-active addresses; cat /srv/addresses')
      .split('\n')
      .filter((line) => line.includes(`${VIRTUAL_IP}/`));

  beforeAll(async () => {
    const previous = previousDebianPackage(work);
    lab = await startLab(['owner', 'standby', 'web']);
    const { owner, standby, web } = lab.hosts;
    hosts = [owner, standby, web];
    copyDebianPackage(hosts, `/opt/${VERSION}`);
    for (const host of hosts) {
      host.copy(previous, `/opt/${PREVIOUS.version}`);
      await host.succeedAsync(`dpkg -i /opt/${PREVIOUS.version}/*.deb; ${START_APP}`);
      addEventHandlers(host);
    }
    const token = owner.succeed('reeve init -tag role=web >/dev/null; reeve token -q').trim();
    for (const host of [standby, web]) await host.succeedAsync(`reeve join -tag role=web ${token}`);
    for (const host of [owner, standby]) {
      await host.succeedAsync(`${WATCH_ADDRESSES}; ${startBalancer(hosts)}; ${addRecipes(VIRTUAL_IP)}`);
      await owner.until('the virtual IP', () => hasAddress(owner), 60_000);
    }
    for (const host of hosts) {
      const alive = (): string => host.succeed('reeve members -status=alive | wc -l').trim();
      await host.until('all members', () => alive() === '3');
    }
    load = new Load(lab.gateway, owner, REQUESTS_PER_SECOND, join(work, 'load'), VIRTUAL_IP);
    for (const host of hosts) startSending(host);
  }, MAX_BUILD_MS + MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  async function expectNoEffect(what: string): Promise<void> {
    const { owner, standby } = lab.hosts;
    const { sent, lost, responses } = await load.report();
    console.info(`${what}: ${sent} requests, ${lost.length} lost`);
    expect({ lost, responses }).toEqual({ lost: [], responses: ['owner', 'standby', 'web'] });
    // The owner's record has the addition, which proves that the monitor works.
    expect(addressChanges(owner)).not.toEqual([]);
    expect(addressChanges(owner).filter((line) => line.startsWith('Deleted'))).toEqual([]);
    expect(addressChanges(standby)).toEqual([]);
  }

  async function roll(version: string, order: readonly Host[]): Promise<void> {
    for (const host of order) {
      await host.succeedAsync(`${INSTALL} /opt/${version}/*.deb`);
      if (version === PREVIOUS.version) host.succeed(AFTER_ROLLBACK);
      expect(JSON.parse(host.run('reeve health -json').text)).toMatchObject({ version });
      await host.succeedAsync(`sleep ${MIXED_SECONDS}`);
    }
    await lab.gateway.succeedAsync(`sleep ${SETTLE_SECONDS}`);
    await expectNoEffect(`To ${version} on ${order.map(({ name }) => name).join(', ')}`);
    for (const host of hosts) expect(host.run('reeve health').text).toMatch(/^OK/);
  }

  it('keeps the address and every request if the owner is upgraded first', () => roll(VERSION, hosts));

  it('does so if the owner is rolled back first', () => roll(PREVIOUS.version, hosts));

  it('does so if the owner is upgraded last', () => roll(VERSION, hosts.toReversed()));

  it('does so while the recipes are updated', async () => {
    for (const host of [lab.hosts.owner, lab.hosts.standby])
      await host.succeedAsync(
        `reeve recipe add haproxy -now; reeve recipe add address -now; sleep ${MIXED_SECONDS}`,
      );
    await expectNoEffect('The update of the recipes');
  });

  it('does so if the owner is rolled back last', () => roll(PREVIOUS.version, hosts.toReversed()));

  it('has neither lost nor repeated an event', async () => {
    const { accepted, refused } = await expectEachEventOnce(hosts, hosts);
    console.info(`${accepted} events ran once in each handler of each host; ${refused} commands failed`);
    expect(accepted).toBeGreaterThan(50);
  });
});
