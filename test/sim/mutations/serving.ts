import type { Mutation } from './mutation.ts';

const scenarios = 'serving';

/** Bugs that break the promise of a deploy to the balancers, or refuse a healthy deploy. */
export const SERVING_MUTATIONS: readonly Mutation[] = [
  {
    scenarios,
    name: 'serving: only the hosts themselves are asked, as in 3.0.0',
    file: 'src/features/drain/serving/answers.ts',
    from: 'if (pools.length === 0) return [];',
    to: 'if (pools.length >= 0) return [];',
  },
  {
    scenarios,
    name: 'serving: a run drains the last usable server',
    file: 'src/features/drain/serving/spares.ts',
    from: 'if (found >= needed) return undefined;',
    to: 'if (found >= 0) return undefined;',
  },
  {
    scenarios,
    name: 'serving: an error from a server counts as an answer',
    file: 'src/features/drain/serving/judgement.ts',
    from: "probe.outcome !== 'answered';",
    to: "probe.outcome !== 'answered' && probe.outcome !== 'error';",
  },
];
