import { expect, it } from 'vitest';
import { messageOf } from '../../../src/base/errors.ts';
import { joinState } from '../../../src/feature-api/join-state.ts';
import { clusterAccess } from '../../../src/features/dns/cluster-access.ts';
import { featuresOf, simulatedAgents } from '../agent/simulated.ts';

const CONFIG = {
  renderers: { list: { template: '/list.liquid', target: '/list' } },
};

/** Returns the parts of an agent that wait or warn, after it has been alone for a while. */
async function waitingParts(retry_join: readonly string[], hadPeer: boolean): Promise<string[]> {
  const { hosts, pass, finish } = await simulatedAgents(CONFIG, ...(hadPeer ? [{}] : []));
  const [host, peer] = hosts;
  await pass(5_000);
  host.crash(100);
  peer?.crash(60_000);
  host.anchors = [];
  host.config.retry_join = retry_join;
  host.files.clear();
  host.start();
  await pass(12_000);
  const features = featuresOf(host);
  const write = { key: 'a', value: 'b', by: 'test', timeoutMs: 100 };
  const event = { name: 'purge', coalesce: false, timeoutMs: 100 };
  const send = async () => host.call('event-send', event);
  const waits = {
    'setting set': (await finish(host.call('setting-set', write))).awaits_peers,
    'setting list': (await finish(host.call('settings', {}))).warnings.length > 0,
    'event -wait': (await finish(send().then(() => '', messageOf))).includes('nothing was sent'),
    dns: !clusterAccess({ ...features.host, stores: { carry() {} } }, undefined).hasJoined(),
    renderer: !host.files.has('/list'),
  };
  return Object.keys(waits).filter((part) => waits[part]);
}

const ON_FIRST_HOST = ['event -wait', 'dns', 'renderer'];

it.each([
  ['nothing to join', [], false, []],
  ['its own address', ['10.0.0.1'], false, ON_FIRST_HOST],
  ['its own address and a dead one', ['10.0.0.1', '10.0.0.9'], false, ['setting list', ...ON_FIRST_HOST]],
  ['a saved peer that is down', [], true, ['setting set', 'setting list', ...ON_FIRST_HOST]],
])('on a lone agent with %s, the expected parts wait', async (_, addresses, hadPeer, parts) => {
  expect(await waitingParts(addresses, hadPeer)).toEqual(parts);
});

const WEB2 = { name: 'web2' };
const WORKER = { name: 'worker', isEphemeral: true };

it.each([
  ['no cluster', 'standalone', {}],
  ['no address, and a lone host that has joined it', 'standalone', { live: 2 }],
  ['saved peers', 'awaits-saved-peers', { saved: [WEB2, WORKER] }],
  ['only ephemeral saved peers', 'maybe-first-host', { saved: [WORKER] }],
  ['a live peer', 'awaits-member-list', { saved: [WEB2], live: 2 }],
  ['a completed push/pull', 'joined', { saved: [WEB2], exchanges: 1 }],
  ['peers that it has set aside', 'peers-set-aside', { isAside: true }],
  ['a silent join address', 'awaits-join-address', { joins: ['web2'] }],
  ['only its own join address', 'maybe-first-host', { joins: ['web1'], hasReachedEveryAddress: true }],
  ['only mDNS', 'maybe-first-host', { discover: 'web' }],
])('a node with %s is in the state %s', (_, expected, facts) => {
  const { live = 1, saved = [], joins = [], discover = '', isAside = false, ...more } = facts;
  const host = {
    cluster: { peerHealth: () => ({ live }), roster: {}, remembered: () => saved, exchanges: 0, ...more },
    config: () => ({ values: { start_join: [], retry_join: joins, anchors: [], discover } }),
    hasPeersSetAside: () => isAside,
  };
  expect(joinState(host)).toBe(expected);
});
