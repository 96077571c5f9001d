import { expect, it } from 'vitest';
import { awaitsFirstJoin } from '../../../src/feature-api/cluster-facts.ts';

function host({ live = 1, saved = [], isAside = false, joins = [], hasReachedEveryAddress = false }) {
  return {
    cluster: { peerHealth: () => ({ live }), roster: {}, remembered: () => saved, hasReachedEveryAddress },
    config: () => ({ values: { start_join: [], retry_join: joins, anchors: [] } }),
    hasPeersSetAside: () => isAside,
  };
}

const WEB2 = { name: 'web2' };
const WORKER = { name: 'worker', isEphemeral: true };

it.each([
  ['no cluster', false, {}],
  ['saved peers', true, { saved: [WEB2, WORKER] }],
  ['only ephemeral saved peers', false, { saved: [WORKER] }],
  ['a live peer', false, { saved: [WEB2], live: 2 }],
  ['peers that it has set aside', true, { isAside: true }],
  ['a silent join address', true, { joins: ['web2'] }],
  ['only its own join address', false, { joins: ['web1'], hasReachedEveryAddress: true }],
])('a node with %s awaits its first join: %s', (_, expected, facts) => {
  expect(awaitsFirstJoin(host(facts))).toBe(expected);
});
