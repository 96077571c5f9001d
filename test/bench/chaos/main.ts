import { setMaxListeners } from 'node:events';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/base/random.ts';
import { AGENT } from '../../support/agents.ts';
import { print } from '../isolated.ts';
import { violationsIn } from './checks/index.ts';
import { injectFaults } from './faults.ts';
import { Lab, positive } from './lab.ts';
import { HOSTS } from './log.ts';
import { printSummary } from './summary.ts';
import { pick, work } from './workload.ts';

/**
 * Five real agents run jobs, a leased duty, settings and services under random faults. After each round of faults, the
 * cluster must recover. The seed selects the faults and commands, but their timing differs from run to run.
 * Run: npm run bench -- chaos SEED [--minutes 30] [--lease SECONDS] [--agent dist/bin/agent.js]
 */

const ROUND_MS = 60_000;
/** The mean time between two faults. In calm rounds, most runs get far enough to drain every host. */
const GAPS_S = [2, 4, 8];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '30' },
    lease: { type: 'string', default: '4' },
    agent: { type: 'string', default: AGENT },
  },
});
const random = seededRandom(positive('The seed', positionals[0] ?? '1'));
const durationMs = positive('--minutes', values.minutes) * 60_000;
const leaseS = positive('--lease', values.lease);

// One voter is not a candidate, and one candidate is not a voter.
await Lab.run({ agent: resolve(values.agent), leaseS, candidates: ['n1', 'n2', 'n4'] }, async (lab) => {
  const endAt = performance.now() + durationMs;
  let violations = violationsIn(lab.log, leaseS);
  for (let round = 1; violations.length === 0 && performance.now() < endAt; round++) {
    const signal = AbortSignal.timeout(Math.ceil(Math.min(ROUND_MS, Math.max(0, endAt - performance.now()))));
    // Every fault and operator waits on the signal.
    setMaxListeners(0, signal);
    const seed = random.below(2 ** 32);
    const gapS = round === 1 ? 3 : pick(GAPS_S, random);
    await Promise.all([injectFaults(lab, seed, gapS, signal), work(lab, seed, HOSTS, signal)]);
    print(`Round ${round}: waited ${(await lab.recover()).toFixed(0)} s for the cluster to recover`);
    violations = violationsIn(lab.log, leaseS);
  }
  printSummary(lab.log);
  return violations;
});
