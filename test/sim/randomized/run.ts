import { messageOf } from '../../../src/base/errors.ts';
import type { Millis, OperationId } from '../../../src/base/machine.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { Outcome } from '../../../src/serf/effects.ts';
import type { FaultCounts } from '../../../src/sim/world/faults.ts';
import { PROFILES, SWIM_DEFAULTS } from '../../../src/swim/config.ts';
import type { Violation } from '../checks/check.ts';
import { QueryCheck } from '../checks/messages.ts';
import { CHECKS, Violations, watchWith } from '../checks/watch.ts';
import { hasConverged } from '../converged.ts';
import { Oracle } from '../truth/oracle.ts';
import { boundMs, convergenceBound } from './bound.ts';
import { FinaleRun, type Reached } from './final-phase.ts';
import { nodesOf, type Scenario } from './scenario.ts';
import { Stage } from './stage.ts';

/** The interval at which the checks poll every node. */
const LOOK_EVERY_MS = 500;
/** The interval at which convergence is tested. */
const ASK_EVERY_MS = 250;
/** At the end of a run, the cluster must still agree after it has been idle for this long. */
const LAST_LOOK_MS = 3_000;

/** The vote on a name conflict after a move ends within this time. The losing node then shuts down. */
const VOTE_MS = 10_000;

export interface RunResult {
  readonly violations: readonly Violation[];
  /** The world's digest at the end. */
  readonly hash: string;
  readonly faults: FaultCounts;
  readonly virtualMs: Millis;
  /** The time from the end of the faults until convergence. Undefined if it exceeded the bound. */
  readonly convergedMs: Millis | undefined;
  readonly boundMs: Millis;
  /** The reach of the query that was sent after the faults. */
  readonly reached: Reached;
}

export interface RunOptions {
  /** Called before any node starts, for example to add a watcher or an observer, or to inject a bug. */
  readonly prepare?: (stage: Stage) => void;
  /** If true, nodes pass their log lines to the watchers. */
  readonly log?: boolean;
}

/**
 * Forms the cluster, injects the faults, lets the cluster recover, and returns the violations. Never throws:
 * an exception counts as a violation.
 */
export function runScenario(scenario: Scenario, options: RunOptions = {}): RunResult {
  const stage = new Stage(scenario, { log: options.log ?? false });
  const { cluster } = stage;
  const { world } = cluster;
  const violations = new Violations(() => world.now);
  const complain = (check: string) => violations.add.bind(violations, check);
  const profile = PROFILES[scenario.profile];
  const bound = convergenceBound(profile, SWIM_DEFAULTS.deadNodeReclaimTimeMs, nodesOf(scenario).length);
  const outcomes = new Map<OperationId, Outcome>();
  cluster.watch({ settled: (_node, operation, outcome) => void outcomes.set(operation, outcome) });
  const queries = new QueryCheck(complain('query-answers'));
  stage.onQuery = (node, asked) => queries.asked(cluster, node, asked);
  const checks = Object.entries(CHECKS).map(([name, make]) => make(complain(name), cluster));
  const oracle = new Oracle(cluster, complain('truth'));
  watchWith(cluster, [...checks, queries, oracle], LOOK_EVERY_MS);
  options.prepare?.(stage);
  let convergedMs: Millis | undefined;
  let reached: Reached = { asked: 0, answered: 0 };
  const limit = boundMs(bound);
  const agree = (name: string): Millis | undefined => {
    const took = world.runUntil(() => hasRecovered(stage), limit, ASK_EVERY_MS);
    if (took === undefined) complain('convergence')(`${name}: ${viewsOf(stage)}`);
    return took;
  };
  try {
    for (let i = 1; i <= scenario.size; i += 1) stage.arrive(`n${i}`);
    if (agree('the cluster forms') !== undefined) {
      stage.begin();
      world.run(scenario.chaosMs);
      stage.calm();
      stage.introduce();
      convergedMs = agree('calm');
      if (convergedMs !== undefined && hasMoves(scenario)) {
        world.run(VOTE_MS);
        agree('votes over');
      }
    }
    if (convergedMs !== undefined && stage.wanted.length > 0) {
      const random = seededRandom(scenario.seed, 'finale');
      const toldMs = 2 * bound.told;
      const finale = new FinaleRun({
        scenario,
        stage,
        queries,
        random,
        outcomes,
        toldMs,
        boundMs: limit,
        complain,
      });
      reached = finale.reached;
      finale.run();
      agree('after the finale');
      world.run(LAST_LOOK_MS);
      if (!isAgreed(stage)) complain('convergence')(`at the end: ${viewsOf(stage)}`);
      oracle.finish();
    }
  } catch (error) {
    const stack = error instanceof Error ? (error.stack ?? '').split('\n').slice(1, 5).join(' ') : '';
    violations.add('crash', `${messageOf(error)}${stack}`);
  }
  return {
    violations: violations.found,
    hash: world.hash,
    faults: world.faults,
    virtualMs: world.now,
    convergedMs,
    boundMs: limit,
    reached,
  };
}

function hasMoves({ steps }: Scenario): boolean {
  return steps.some(({ action }) => 'newAddress' in action && action.newAddress === true);
}

/** True if `isAgreed` holds and no member is suspected. */
function hasRecovered(stage: Stage): boolean {
  if (!isAgreed(stage)) return false;
  return stage.wanted.every((node) =>
    [...node.swim.members.values()].every(({ status }) => status !== 'suspect'),
  );
}

/** True if all nodes that should be running are running, and each considers exactly those nodes alive. */
function isAgreed({ wanted, cluster }: Stage): boolean {
  if (wanted.some((node) => !node.isRunning)) return false;
  return cluster.running.length === wanted.length && hasConverged(cluster);
}

/** Formats every node's view as one line. */
function viewsOf(stage: Stage): string {
  const { running } = stage.cluster;
  const wanted = stage.wanted.map(({ name }) => name).join(' ');
  const views = running.map((node) => {
    const members = node
      .members()
      .map(({ name, status }) => (status === 'alive' ? name : `${name}(${status})`));
    return `${node.name} sees ${members.join(' ')}`;
  });
  return `wanted ${wanted}; ${views.join('; ')}`;
}
