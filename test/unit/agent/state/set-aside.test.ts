import { expect, it } from 'vitest';
import { SET_ASIDE_STEP } from '../../../../src/api/handlers.ts';
import { clusterAccess } from '../../../../src/features/dns/cluster-access.ts';
import { featuresOf, simulatedAgents } from '../simulated.ts';

const CONFIG = { retry_join: [], renderers: { list: { template: '/list.liquid', target: '/list' } } };
const WAITING = { isWarned: true, hasRendered: false, answersDns: false, hasPeersSetAside: true };
const WORKING = { isWarned: false, hasRendered: true, answersDns: true, hasPeersSetAside: undefined };

/** An agent that has started again under a new name, without an address to join. */
async function renamed(peers = [{}]) {
  const { hosts, pass, finish } = await simulatedAgents(CONFIG, ...peers);
  const [host] = hosts;
  const startAs = async (name: string) => {
    host.anchors = [];
    host.config.node_name = name;
    host.crash(100);
    host.files.clear();
    host.start();
    await pass(3_000);
  };
  const state = async () => {
    await pass(3_000);
    const features = featuresOf(host);
    const stores = { carry() {} };
    return {
      isWarned: features.tokenJoins.problems().some(({ severity }) => severity === 'warning'),
      hasRendered: host.files.has('/list'),
      answersDns: clusterAccess({ ...features.host, stores }, undefined).hasJoined(),
      hasPeersSetAside: (await host.call('join-info', {})).hasPeersSetAside,
    };
  };
  await pass(2_000);
  expect(featuresOf(host).peerFile?.hasPeers).toBe(peers.length > 0);
  await startAs('shop');
  const join = (ip: string) => finish(featuresOf(host).host.cluster.join([ip]));
  return { host, state, startAs, join, pass };
}

it('a renamed agent waits, also after further starts and renames, until it joins its cluster', async () => {
  const { host, state, startAs, join } = await renamed();
  expect(await state()).toEqual(WAITING);
  expect(featuresOf(host).renderers.problems()).toMatchObject([{ next: SET_ASIDE_STEP }]);
  expect(featuresOf(host).tokenJoins.problems()[0]?.text).toContain('n1');
  for (const name of ['shop', 'store']) {
    await startAs(name);
    expect(await state()).toEqual(WAITING);
  }
  await join('10.0.0.2');
  expect(await state()).toEqual(WORKING);
});

it('a renamed agent still waits after a join with its own address', async () => {
  const { state, join } = await renamed();
  await join('10.0.0.1');
  expect(await state()).toEqual(WAITING);
});

it('a renamed agent that is told to stay alone works, also after its next start', async () => {
  const { host, state, startAs } = await renamed();
  await host.call('accept-joins', {});
  expect(await state()).toEqual(WORKING);
  await startAs('shop');
  expect(await state()).toEqual(WORKING);
});

it('a renamed agent that leaves renders nothing until its next start', async () => {
  const { host, state, startAs, pass } = await renamed();
  host.leave();
  await pass(10_000);
  expect(host.files.size).toBe(0);
  await startAs('shop');
  expect(await state()).toEqual(WORKING);
});

it('a renamed agent that never had a peer does not wait', async () => {
  expect(await (await renamed([])).state()).toEqual(WORKING);
});
