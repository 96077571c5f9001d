import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { addRecipes, startHaproxy } from '../../support/lab/balancer-pair.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** A cluster of only two hosts with HAProxy. The address recipe has its default options, and there are no checks. */

const VIRTUAL_IP = '10.0.0.100';
const MAX_FAILOVER_MS = 60_000;
/** Longer than failure detection and the grace period together. */
const WATCH_SECONDS = 25;

const RECIPES = addRecipes(VIRTUAL_IP);
const DROP_IN = '/etc/systemd/system/haproxy.service.d/slow.conf';

/** Makes each start of HAProxy begin with a pause. */
const delayStart = (seconds: number): string =>
  `mkdir -p $(dirname ${DROP_IN}); printf '[Service]\\nExecStartPre=sleep ${seconds}\\n' >${DROP_IN}; systemctl daemon-reload`;
const UNDO_DELAY = `rm ${DROP_IN}; systemctl daemon-reload; systemctl restart haproxy`;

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
        host.succeed(startHaproxy([owner, standby]));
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

    it('keeps the address during restarts, reloads and a crash of HAProxy', async () => {
      await owner.succeedAsync(`for n in $(seq 10); do
        systemctl reset-failed haproxy; systemctl restart haproxy; sleep 0.4; systemctl reload haproxy; sleep 0.3
      done
      systemctl kill --signal=KILL haproxy; sleep 2
      ${delayStart(2)}; systemctl restart haproxy; sleep 2; ${UNDO_DELAY}`);
      await keepsAnswering(5);
    });

    it('moves the address off an HAProxy that does not finish starting, and reports it', async () => {
      owner.succeed(`${delayStart(80)}; systemctl restart --no-block haproxy`);
      await movesToStandby();
      expect(standby.run('reeve health').text).toMatch(/haproxy.* has not finished starting/);
      await standby.succeedAsync(`systemctl stop haproxy; ${UNDO_DELAY}`);
      await standby.until('the warning ends', () => !standby.run('reeve health').text.includes('haproxy'));
      await untilStandbyIsReady();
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
