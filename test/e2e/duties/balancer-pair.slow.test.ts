import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** A cluster of only two hosts with HAProxy. The address recipe has its default options, and there are no checks. */

const VIRTUAL_IP = '10.0.0.100';
const MAX_FAILOVER_MS = 60_000;
/** Longer than failure detection and the grace period together. */
const WATCH_SECONDS = 25;

/** Each HAProxy answers with the name of its host. The backend exists only for the recipe. */
const HAPROXY = `
cat >>/etc/haproxy/haproxy.cfg <<END
frontend site
  bind :80
  http-request return content-type text/plain string $(hostname)
backend app
  server lb1 10.0.0.1:8080
  server lb2 10.0.0.2:8080
END
systemctl enable haproxy; systemctl restart haproxy`;

const RECIPES = `
reeve recipe add haproxy -set backend=app -now
reeve recipe add address -set address=${VIRTUAL_IP}/32 -set interface=eth0 -now`;

describe.runIf(canRunLab('a pair of load balancers'))(
  'a pair of load balancers',
  { timeout: 180_000 },
  () => {
    let lab: Lab<'lb1' | 'lb2'>;
    let owner: Host;
    let standby: Host;

    const REQUEST = `curl -s -m 2 ${VIRTUAL_IP} || printf lost`;
    const answer = (): string => lab.gateway.succeed(`sleep 0.2; ${REQUEST}`);

    /** Expects that the owner answers every request. */
    async function keepsAnswering(seconds: number): Promise<void> {
      const loop = `for n in $(seq ${seconds * 5}); do ${REQUEST}; echo; sleep 0.2; done | sort -u`;
      expect((await lab.gateway.succeedAsync(loop)).trim()).toBe(owner.name);
    }

    async function movesToStandby(): Promise<void> {
      const since = Date.now();
      await standby.until('the address moves', () => answer() === standby.name, MAX_FAILOVER_MS);
      console.info(`${standby.name} answers after ${Date.now() - since} ms`);
      [owner, standby] = [standby, owner];
    }

    const untilStandbyIsReady = () =>
      owner.until(
        'the standby is a candidate',
        () => owner.succeed(`sleep 0.5; reeve duty -json | jq '.duties[0].offered | length'`).trim() === '2',
        MAX_FAILOVER_MS,
      );

    beforeAll(async () => {
      lab = await startLab(['lb1', 'lb2']);
      ({ lb1: owner, lb2: standby } = lab.hosts);
      for (const host of [owner, standby]) {
        installBuild(host);
        host.succeed(HAPROXY);
      }
      owner.succeed('reeve init -tag role=web');
      await standby.succeedAsync(`reeve join -tag role=web ${owner.succeed('reeve token -q').trim()}`);
      await owner.succeedAsync(RECIPES);
      await owner.until('the address answers', () => answer() === owner.name, MAX_FAILOVER_MS);
      await standby.succeedAsync(RECIPES);
      await untilStandbyIsReady();
    }, MAX_LAB_START_MS);
    afterAll(() => lab?.close());

    it('keeps the address on its owner when the standby loses power', async () => {
      await standby.cutPower();
      await keepsAnswering(WATCH_SECONDS);
      await standby.powerOn();
      await untilStandbyIsReady();
    });

    it('moves the address when its owner loses power', async () => {
      await owner.cutPower();
      await movesToStandby();
      await standby.powerOn();
      await untilStandbyIsReady();
      await keepsAnswering(10);
    });

    it('keeps the address during a restart of HAProxy', async () => {
      await owner.succeedAsync('systemctl stop haproxy; sleep 2; systemctl start haproxy');
      await keepsAnswering(10);
    });

    it('moves the address when HAProxy stops on its owner', async () => {
      owner.succeed('systemctl stop haproxy');
      await movesToStandby();
      await keepsAnswering(10);
      expect(standby.succeed('reeve history -type=duty')).toContain('haproxy is not running');
    });

    it('keeps the address while HAProxy is stopped on both hosts, and moves it to the first that starts', async () => {
      await owner.succeedAsync(`systemctl stop haproxy
      for n in $(seq 50); do ip address show eth0 | grep -q ${VIRTUAL_IP}/; sleep 0.2; done`);
      standby.succeed('systemctl start haproxy');
      await movesToStandby();
    });
  },
);
