import { describe, expect, it, vi } from 'vitest';
import { scrapeInstances } from '../../../../src/agent/backends/scrape-instances.ts';
import { MAINT_TAG } from '../../../../src/api/service.ts';
import { SETTINGS_BEFORE_JOIN } from '../../../../src/api/settings.ts';
import { forceLeave } from '../balancer/fleet.ts';
import type { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { passUntil, startAgents } from '../trial.ts';

const FOR_GOOD = Number.POSITIVE_INFINITY;
const ENDINGS = ['stop', 'crash'] as const;

async function expectSoon(stage: Stage, isDone: () => boolean): Promise<void> {
  expect(await passUntil(stage, isDone, 60_000)).toBe(true);
}

const wait = (stage: Stage, ms: number) => passUntil(stage, () => false, ms);

function pair() {
  const stage = new Stage(1, { hosts: 2 });
  const [self, peer] = stage.hosts as readonly Host[] as [Host, Host];
  self.keepsSnapshot = true;
  peer.config['services'] = { api: { port: 9000 } };
  return { stage, self, peer };
}

async function formed() {
  const hosts = pair();
  await startAgents(hosts.stage, []);
  await wait(hosts.stage, 10_000);
  return hosts;
}

async function start(host: Host): Promise<void> {
  host.start();
  await expectSoon(host.stage, () => host.isAwake);
}

/** Restarts an agent while its only peer is down. */
async function awaitingPeer(ending: (typeof ENDINGS)[number] = 'stop') {
  const { stage, self, peer } = await formed();
  self[ending](FOR_GOOD);
  await expectSoon(stage, () => self.agent === undefined);
  peer.crash(FOR_GOOD);
  // The agent has saved the former definition, and must fetch this one.
  peer.config['services'] = { api: { port: 9001 } };
  await start(self);
  return { stage, self, peer };
}

function featureHost({ agent }: Host) {
  if (agent?.features === undefined) throw new Error('the agent is not running');
  return agent.features.host;
}

function statuses(host: Host): () => string | undefined {
  const instances = scrapeInstances(featureHost(host));
  return () => {
    const found = instances();
    return found && Array.from(found, ({ status }) => status).join();
  };
}

async function set(host: Host, timeoutMs: number) {
  const { stage } = host;
  const startedAt = stage.world.now;
  let isDone = false;
  const change = host
    .call('setting-set', { key: 'color', value: 'red', by: 'anna', timeoutMs })
    .finally(() => {
      isDone = true;
    });
  await expectSoon(stage, () => isDone);
  return { ...(await change), seconds: Math.round((stage.world.now - startedAt) / 1_000) };
}

describe('the instances for scrape targets', () => {
  it('never lack a member that stops', async () => {
    const { stage, self, peer } = await formed();
    const read = statuses(self);
    const seen = new Set([read()]);
    featureHost(self).services.onChange(() => seen.add(read()));
    peer.stop(FOR_GOOD);
    await wait(stage, 30_000);
    expect([...seen]).toEqual(['passing', 'failed']);
  });

  it('keep the maintenance of a stopped member', async () => {
    const { stage, self, peer } = await formed();
    void featureHost(peer).cluster.setTags(
      new Map([...featureHost(peer).cluster.localMember().tags, [MAINT_TAG, 'disk']]),
    );
    await expectSoon(stage, () => statuses(self)() === 'maintenance');
    peer.stop(FOR_GOOD);
    await wait(stage, 30_000);
    expect(statuses(self)()).toBe('maintenance');
  });

  it('are withheld until a saved peer is reached and its definitions have arrived', async () => {
    const { stage, self, peer } = await awaitingPeer();
    const read = statuses(self);
    await wait(stage, 30_000);
    const seen = new Set([read()]);
    featureHost(self).services.onChange(() => seen.add(read()));
    peer.start();
    await expectSoon(stage, () => read() === 'passing');
    expect([...seen]).toEqual([undefined, 'passing']);
  });

  it('are withheld only briefly after the join if definitions stay missing, even without a request', async () => {
    const { stage, self, peer } = await awaitingPeer();
    vi.spyOn(featureHost(self).services, 'pending').mockReturnValue([peer.name]);
    const read = statuses(self);
    peer.start();
    await wait(stage, 30_000);
    expect(read()).toBe('passing');
  });

  it.each(ENDINGS)('are released after a %s by a force-leave of the last saved peer', async (ending) => {
    const { stage, self, peer } = await awaitingPeer(ending);
    const read = statuses(self);
    expect(read()).toBeUndefined();
    forceLeave(self, peer.name, false);
    await expectSoon(stage, () => read() === '');
  });

  it('are not withheld on a first host', async () => {
    const { peer } = pair();
    await start(peer);
    expect(statuses(peer)()).toBe('passing');
  });
});

describe('a change of a setting', () => {
  it('is made after the timeout, with a warning, if no saved peer is reached', async () => {
    const { self, peer } = await awaitingPeer();
    const warnings = [SETTINGS_BEFORE_JOIN];
    expect(await set(self, 3_000)).toMatchObject({ seconds: 3, confirmed: 1, awaits_peers: true, warnings });
    await start(peer);
    await expectSoon(self.stage, () => featureHost(peer).clusterSettings.values.get('color') === 'red');
  });

  it('waits for the join, and then has no warning', async () => {
    const { stage, self, peer } = await awaitingPeer();
    stage.endAfter(2_000, () => peer.start());
    const change = await set(self, 50_000);
    expect(change).toMatchObject({ members: 2, confirmed: 2, warnings: [] });
    expect(change.awaits_peers).toBeUndefined();
  });

  it('only warns on a first host', async () => {
    const { self } = pair();
    await start(self);
    const change = await set(self, 5_000);
    expect(change).toMatchObject({ seconds: 0, warnings: [SETTINGS_BEFORE_JOIN] });
    expect(change.awaits_peers).toBeUndefined();
  });

  it('names a stopped member without counting it, until the member is removed', async () => {
    const { stage, self, peer } = await formed();
    peer.stop(FOR_GOOD);
    await wait(stage, 30_000);
    const warnings = [expect.stringMatching(`^stopped members .*: ${peer.name}$`)];
    expect(await set(self, 5_000)).toMatchObject({ members: 1, confirmed: 1, missing: [], warnings });
    forceLeave(self, peer.name, false);
    await wait(stage, 5_000);
    expect((await set(self, 5_000)).warnings).toEqual([]);
  });
});
