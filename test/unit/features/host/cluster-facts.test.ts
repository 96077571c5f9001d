import { expect, it } from 'vitest';
import { awaitsFirstJoin } from '../../../../src/features/host/cluster-facts.ts';

function host({ live = 1, saved = [], isAside = false, joins = [], hasReachedEveryAddress = false }) {
  return {
    cluster: { peerHealth: () => ({ live }), roster: {}, remembered: () => saved, hasReachedEveryAddress },
    config: () => ({ values: { start_join: [], retry_join: joins, anchors: [] } }),
    hasPeersSetAside: () => isAside,
  };
}

it.each([
  ['no cluster', false, {}],
  ['saved peers', true, { saved: ['web2'] }],
  ['a live peer', false, { saved: ['web2'], live: 2 }],
  ['peers that it has set aside', true, { isAside: true }],
  ['a silent join address', true, { joins: ['web2'] }],
  ['only its own join address', false, { joins: ['web1'], hasReachedEveryAddress: true }],
])('a node with %s awaits its first join: %s', (_, expected, facts) => {
  expect(awaitsFirstJoin(host(facts))).toBe(expected);
});
