import { readFileSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, it } from 'vitest';
import { reeveOutput } from '../../support/agents.ts';
import { describeWithHaproxy, HAPROXY_BIN } from '../../support/interop.ts';
import {
  BLUE,
  changeRole,
  GREEN,
  held,
  invalidVersions,
  listed,
  lostRequests,
  outcomeOf,
  type Phase,
  phase,
  report,
  WEBS,
  without,
} from '../../support/load-balancer/phases.ts';
import { BALANCER, MAX_CHANGE_MS, Site } from '../../support/load-balancer/site.ts';
import { until } from '../../support/until.ts';

/**
 * The promise of the haproxy recipe, kept before a client that counts: ten web servers, each with an agent, a balancer
 * with the recipe as it is installed, and requests all the time. `npm run bench -- haproxy` does more of it and longer.
 */

const DEATH = 'one killed, one stopped';
/** The recipe's `wait.min`: no two reloads come closer. */
const QUIET_MS = 1_000;
/** The stimulus: how long the partition lasts after a guard has started to hold. */
const PARTITION_MS = 3_000;
/** A web server that stalls on a busy machine must not cause a 504. */
const TIMEOUTS = ['timeout server 4s'];

let site: Site | undefined;
afterAll(() => site?.close());

async function started(): Promise<Site> {
  const haproxy = HAPROXY_BIN ?? 'haproxy';
  const made = await Site.open({
    webs: WEBS,
    haproxy,
    server: 'check',
    loopback: '127.113.1',
    rate: 50,
    defaults: TIMEOUTS,
  });
  site = made;
  await Promise.all(WEBS.map((web) => made.startWeb(web)));
  made.startAgent(BALANCER);
  for (const web of BLUE) made.startAgent(web);
  for (const web of GREEN) made.startAgent(web, 'green');
  await listed(made, BLUE);
  await made.untilAlive(BALANCER, WEBS.length + 1);
  await made.startBalancer();
  made.startLoad();
  await until('the first hundred answers', () => made.asked.length >= 100, MAX_CHANGE_MS);
  return made;
}

/** Waits until haproxy sends requests to these servers and no others. */
async function serving(at: Site, webs: readonly string[]): Promise<void> {
  await listed(at, webs);
  await at.untilReloaded();
}

/** Everything that happens while the balancer sees the cluster, in order. */
async function story(at: Site): Promise<Phase[]> {
  return [
    await phase('green takes over from blue, by a tag', async () => {
      await changeRole(at, GREEN, 'web');
      await serving(at, WEBS);
      await changeRole(at, BLUE, 'blue');
      await serving(at, GREEN);
      const since = Date.now();
      await until(
        'ten more requests',
        () => at.asked.filter((one) => one.at > since).length >= 10,
        MAX_CHANGE_MS,
      );
    }),
    await phase('blue serves as well', async () => {
      await changeRole(at, BLUE, 'web');
      await serving(at, WEBS);
    }),
    await phase(DEATH, async () => {
      at.signal('web0', 'SIGKILL');
      at.signal('web1', 'SIGSTOP');
      await serving(at, without('web0', 'web1'));
    }),
    await phase('one leaves, then its server ends', async () => {
      at.agent('web2')?.kill('SIGINT');
      await serving(at, without('web0', 'web1', 'web2'));
      at.stopWeb('web2');
    }),
    await phase('all three come back', async () => {
      at.signal('web1', 'SIGCONT');
      // An agent keeps its ports for a while after it has announced its leave.
      await until('the agent of web2 has exited', () => at.agent('web2')?.exitCode !== null, MAX_CHANGE_MS);
      await Promise.all(['web0', 'web2'].map((web) => at.startWeb(web)));
      for (const web of ['web0', 'web2']) at.startAgent(web);
      await serving(at, WEBS);
    }),
  ];
}

/** The balancer hears nobody, somebody asks it to render all the same, and the partition heals. */
async function partition(at: Site): Promise<Phase[]> {
  const before = { bytes: readFileSync(at.config), at: statSync(at.config).mtimeMs };
  const expectSame = (): void => {
    expect(readFileSync(at.config).equals(before.bytes)).toBe(true);
    expect(statSync(at.config).mtimeMs).toBe(before.at);
  };
  const cut = await phase('the balancer is cut off', async () => {
    at.net.cut([BALANCER], 'gossip');
    const render = (): Promise<unknown> => at.rpc(BALANCER, (client) => client.runRenderer('haproxy'));
    const isHeld = async (): Promise<boolean> => {
      await render();
      return (await held(at)).includes('hold_when_isolated');
    };
    await until('a guard holds', isHeld, { limitMs: 60_000, pollMs: 500 });
    await sleep(PARTITION_MS);
  });
  expectSame();
  await expectLoud(at);
  const healed = await phase('the partition heals', async () => {
    at.net.heal();
    await until('nothing is held', async () => (await held(at)).length === 0, {
      limitMs: 60_000,
      pollMs: 500,
    });
  });
  expectSame();
  return [cut, healed];
}

/** Whoever looks sees that the file is held, and why. */
async function expectLoud(at: Site): Promise<void> {
  expect(await held(at)).toContain('hold_when_isolated');
  const ask = (...words: readonly string[]): string =>
    reeveOutput([...words, `-rpc-addr=unix:${at.socket(BALANCER)}`]);
  expect(ask('render', '-list')).toContain('this node is isolated');
  expect(ask('info')).toContain('hold_when_isolated');
  const told = at
    .log(BALANCER)
    .split('\n')
    .filter((line) => line.includes("renderer 'haproxy' is on hold"));
  expect(told.at(-1)).toMatch(/hold_when_isolated: .*this node is isolated/);
  at.agent(BALANCER)?.kill('SIGUSR1');
  await until(
    'the counters are told',
    () => /render:held:hold_when_isolated: [1-9]/.test(at.log(BALANCER)),
    MAX_CHANGE_MS,
  );
}

describeWithHaproxy('haproxy in front of ten web servers', () => {
  it('loses requests only when a server dies, and only until the failure is detected', {
    timeout: 170_000,
  }, async () => {
    await site?.close();
    const at = await started();
    const phases = [...(await story(at)), ...(await partition(at))];
    // A render by hand finds nothing to do.
    const preview = await at.rpc(BALANCER, (client) => client.previewRenderer('haproxy'));
    expect(preview).toMatchObject({ same: true, holds: [] });
    await at.untilRequestsEnded();
    const outcomes = phases.map((one) => outcomeOf(at, one));
    console.info(report(outcomes));
    expect(lostRequests(outcomes, (name) => name === DEATH)).toEqual([]);
    for (const { reloads } of outcomes.slice(-2)) expect(reloads).toEqual([]);
    expect([...outcomes[0]!.answering].filter((web) => BLUE.includes(web))).toEqual([]);
    expect(invalidVersions(at, HAPROXY_BIN ?? 'haproxy')).toEqual([]);
    for (const { name, reloads, from, to } of outcomes) {
      expect([name, reloads.length <= 1 + (to - from) / QUIET_MS]).toEqual([name, true]);
    }
  });
});
