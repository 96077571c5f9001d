/** `npm run sim -- NAME`: runs one of the simulator's development tools. */
import { dispatch } from './lib/dispatch.ts';

const TOOLS = {
  replay: {
    summary: 'Replay one seed or scenario file; the default for `npm run sim -- --seed 7`',
    file: 'scripts/sim/one.ts',
  },
  random: {
    summary: 'Run many random scenarios and shrink those that fail',
    file: 'scripts/sim/randomized.ts',
  },
  agents: {
    summary:
      'Run whole agents with all features under random faults, and check the guarantees of each feature',
    file: 'test/sim/agents/run.ts',
  },
  mutations: {
    summary: 'Mutation testing: check that random scenarios find injected bugs',
    file: 'test/sim/mutations/run.ts',
  },
  duties: { summary: 'Measure the failover times of duties', file: 'test/sim/scenarios/duties/run.ts' },
  ephemeral: {
    summary: 'Replace ephemeral hosts for a day, and measure the member list, the state and the ping rate',
    file: 'test/sim/scenarios/ephemeral/run.ts',
  },
  jobs: {
    summary: "Check the guarantees of jobs under random faults, and measure the coordinator's memory",
    file: 'test/sim/scenarios/jobs/run.ts',
  },
  leases: {
    summary: 'Check that at most one member holds a lease under random faults',
    file: 'test/sim/scenarios/leases/run.ts',
  },
  services: {
    summary: 'Check that service catalogs converge under faults, and measure their memory',
    file: 'test/sim/scenarios/services/run.ts',
  },
  settings: {
    summary: 'Check that cluster settings converge, lose no write and resurrect no key through long absences',
    file: 'test/sim/scenarios/settings/run.ts',
  },
  truth: {
    summary: 'Check that member events are true when a host returns that has missed a change',
    file: 'test/sim/truth/run.ts',
  },
};

const args = process.argv.slice(2);
const isReplay = args[0]?.startsWith('--') && args[0] !== '--help';
await dispatch('sim', TOOLS, isReplay ? ['replay', ...args] : args);
