import type { Mutation } from './mutation.ts';

const GUARD = { scenarios: 'patching', file: 'src/features/jobs/core/coordinator/duty-guard.ts' } as const;

/** Bugs in how a run protects duties. */
export const PATCHING_MUTATIONS: readonly Mutation[] = [
  {
    ...GUARD,
    name: 'patching: a run drains the last eligible candidate',
    from: 'this.#candidateObstacle(node, duty)',
    to: 'undefined',
  },
  {
    ...GUARD,
    name: 'patching: a run reboots a voter that the majority needs',
    from: 'this.#voterObstacle(node, duty)',
    to: 'undefined',
  },
  {
    ...GUARD,
    name: 'patching: a run never reboots one of three voters',
    file: 'src/api/voters.ts',
    from: '- 1 > voters.length / 2',
    to: '- 2 > voters.length / 2',
  },
];
