import type { Mutation } from './mutation.ts';

const CORE = 'src/features/jobs/core/catch-up';
const scenarios = 'catch-up';

/** Bugs in catching up, with at least one for each of its invariants. */
export const CATCH_UP_MUTATIONS: readonly Mutation[] = [
  {
    scenarios,
    name: 'catch-up: a host that has completed any run is up to date',
    file: `${CORE}/follower.ts`,
    from: 'run.order > (this.#completed.get(job)?.order ?? -1)',
    to: '!this.#completed.has(job)',
  },
  {
    scenarios,
    name: 'catch-up: the wall clock alone orders the runs',
    file: `${CORE}/current-run.ts`,
    from: 'Math.max(next, order + 1)',
    to: 'next',
  },
  {
    scenarios,
    name: 'catch-up: a host returns to service after the first of two jobs',
    file: `${CORE}/follower.ts`,
    from: '(succeeded !== undefined || this.#isBooting) &&',
    to: 'succeeded === undefined && this.#isBooting &&',
  },
  {
    scenarios,
    name: 'catch-up: an attempt ignores the minimum of healthy instances',
    file: 'src/features/jobs/catch-up/feature.ts',
    from: '!this.#hasOtherHost(job) && { minHealthy: 1 }',
    to: '{ minHealthy: 0 }',
  },
  {
    scenarios: 'promise',
    name: "deploys: the exit code adds up each host's own turn, as in 2.0.0",
    file: 'src/features/jobs/core/coordinator/conclusion.ts',
    from: 'const findings = this.#findings(now, inquiry, hosts);',
    to: 'const findings: Finding[] = [];',
    also: {
      file: 'src/features/jobs/core/coordinator/watch.ts',
      from: 'this.#durationMs = watchTimeOf(context.run);',
      to: 'this.#durationMs = 0;',
    },
  },
  {
    scenarios: 'promise',
    name: 'deploys: the advice repeats a current release that fails',
    file: 'src/features/jobs/core/releases/verdict.ts',
    from: "{ action: 'suspect', release: 'previous' }",
    to: "{ action: 'suspect', release: 'current' }",
  },
];
