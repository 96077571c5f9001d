import type { Mutation } from './mutation.ts';

export const ABSENCE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'absence: a new host does not learn which members are expected back',
    scenarios: 'absence',
    file: 'src/serf/delegate.ts',
    from: 'this.#parts.roster.merge(now, decoded, suspects);',
    to: '',
  },
  {
    name: 'absence: a restart forgets the members that have not returned',
    scenarios: 'absence',
    file: 'src/serf/members/roster/roster.ts',
    from: 'restore(facts, now - absentMs);',
    to: '',
  },
  {
    name: 'absence: a saved peer is joined in any cluster',
    scenarios: 'absence',
    file: 'src/serf/join/own-cluster.ts',
    from: 'if (outline.live.size <= 1) return true;',
    to: 'if (outline.live.size >= 0) return true;',
  },
];
