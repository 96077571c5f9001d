import type { Millis } from '../../base/machine.ts';
import { ascending, mean, quantile } from '../../base/math.ts';
import { TIMINGS } from '../plan/fields.ts';
import type { FailureCount } from '../run/false-positives.ts';
import { isDeath, type Propagation, type Timing } from '../run/propagation.ts';
import { type Simulation, timingsOf } from '../run/simulation.ts';
import type { TrafficShare } from '../run/traffic.ts';
import { FAULT_NAMES } from '../world/faults.ts';
import { actionText } from './format.ts';

/** A distribution of durations in milliseconds. The statistics are null if there are no samples. */
export type Percentiles = {
  readonly count: number;
  readonly mean_ms: number | null;
  readonly p50_ms: number | null;
  readonly p90_ms: number | null;
  readonly p99_ms: number | null;
  readonly max_ms: number | null;
};

/** The results of a simulation, as `--json` prints them. docs/sim.md documents every field. */
export type Results = ReturnType<typeof resultsOf>;

/** Collects the results so far. `isComplete` is false if the simulation was interrupted. */
export function resultsOf(simulation: Simulation, isComplete: boolean) {
  const { plan, observer, cluster, now } = simulation;
  const zero = simulation.zero ?? now;
  const { all: propagations } = observer.propagation;
  const resultsFor = (wanted: Propagation['kind']) =>
    propagationResults(propagations.filter(({ kind }) => kind === wanted));
  const { quiet, aftermath, partitioned, pausedOrHealed, leaver } = observer.falsePositives;
  return {
    format: 1,
    complete: isComplete,
    seed: plan.seed,
    nodes: plan.nodes,
    nodes_at_end: observer.views.runningCount,
    profile: plan.config.profile ?? 'lan',
    encrypted: (plan.config.keys?.length ?? 0) > 0,
    weather: plan.conditions,
    timings: timingResults(simulation),
    formed_ms: rounded(simulation.formedMs),
    start_ms: rounded(zero),
    duration_ms: rounded(now - zero),
    steps: stepResults(simulation, zero),
    converged: observer.views.isAgreed,
    converged_ms: convergedMs(simulation),
    detection: {
      ...propagationResults(propagations.filter(isDeath)),
      killed: resultsFor('kill'),
      power_loss: resultsFor('power-loss'),
    },
    partitions: {
      isolated: propagationResults(observer.partitions.ofIsolated),
      others: propagationResults(observer.partitions.ofOthers),
    },
    leaves: { ...resultsFor('leave'), called_failed: failureResults(leaver) },
    joins: resultsFor('join'),
    user_events: eventResults(simulation),
    false_positives: {
      quiet: failureResults(quiet),
      aftermath: failureResults(aftermath),
      paused_or_healed: failureResults(pausedOrHealed),
      unreachable: failureResults(partitioned, pausedOrHealed),
    },
    bandwidth: bandwidthResults(simulation),
    faults: Object.fromEntries(
      FAULT_NAMES.map((name) => [name, cluster.world.faults[name]] as const).filter(([, count]) => count > 0),
    ),
    trace_hash: cluster.world.hash,
  };
}

/** Returns the timings. Each key is the name that scenario files use for the timing, followed by the unit. */
function timingResults({ plan }: Simulation): Readonly<Record<string, number>> {
  const timings = timingsOf(plan);
  const entries = Object.entries(TIMINGS).map(([key, [name]]) => [
    name.endsWith('Ms') ? `${key}_ms` : key,
    timings[name],
  ]);
  return Object.fromEntries(entries) as Readonly<Record<string, number>>;
}

function stepResults({ steps }: Simulation, zero: Millis) {
  return steps.done.map((done) => {
    const { action } = done.step;
    const { type } = action;
    const isOpen = (type === 'partition' || type === 'pause') && action.forMs === undefined;
    const isAboutMembers = type !== 'event' && type !== 'weather' && !isOpen;
    return {
      at_ms: rounded(done.at - zero),
      until_ms: rounded(done.until - zero),
      action: type,
      text: actionText(action, done.members),
      members: done.members,
      asks_agreement: isAboutMembers,
      agreed_ms: isAboutMembers ? rounded(done.agreedMs) : null,
    };
  });
}

/** The time from the end of the last step until the cluster converged for the last time. */
function convergedMs({ steps, observer, zero }: Simulation): number | null {
  if (zero === undefined || !observer.views.isAgreed) return null;
  const last = Math.max(zero, ...steps.done.map(({ until }) => until));
  return rounded(Math.max(0, (observer.agreedAt ?? last) - last));
}

function propagationResults(propagations: readonly Timing[]) {
  const firsts = propagations.flatMap(({ at, first }) => (first === undefined ? [] : [first - at]));
  const fullPropagationTimes = propagations.flatMap(({ at, all }) => (all === undefined ? [] : [all - at]));
  const since = propagations.flatMap(({ at, first, learned }) =>
    first === undefined ? [] : learned.map((ms) => at + ms - first),
  );
  return {
    count: propagations.length,
    unknown_to_some: propagations.filter(({ all }) => all === undefined).length,
    first: percentilesOf(firsts),
    all: percentilesOf(fullPropagationTimes),
    each: percentilesOf(propagations.flatMap(({ learned }) => learned)),
    dissemination: percentilesOf(since),
  };
}

function eventResults({ observer, cluster }: Simulation) {
  const { sent } = observer.events;
  const nodes = cluster.nodes;
  const reach = sent.map(({ audience, reached }) => {
    const there = [...audience].filter(([node, life]) => {
      const simNode = nodes[node];
      return simNode?.isRunning === true && simNode.startCount === life;
    });
    return { of: there.length, got: there.filter(([node]) => reached.has(node)).length };
  });
  const complete = sent.flatMap(({ learned }, i) => {
    const { of = 0, got = 0 } = reach[i] ?? {};
    return of > 0 && got === of ? [learned.at(-1) ?? 0] : [];
  });
  return {
    sent: sent.length,
    deliveries: reach.reduce((sum, { got }) => sum + got, 0),
    missed: reach.reduce((sum, { of, got }) => sum + of - got, 0),
    reached_all: complete.length,
    each: percentilesOf(sent.flatMap(({ learned }) => learned)),
    all: percentilesOf(complete),
  };
}

function failureResults(...counts: readonly FailureCount[]) {
  return {
    announcements: counts.reduce((sum, { announcements }) => sum + announcements, 0),
    members: new Set(counts.flatMap(({ members }) => [...members])).size,
  };
}

function bandwidthResults({ traffic, now }: Simulation) {
  if (traffic === undefined) return null;
  const sums = traffic.sums(now);
  return {
    datagram_bytes_per_second: shareResults(sums.datagramBytes),
    datagrams_per_second: shareResults(sums.datagrams),
    stream_bytes_per_second: shareResults(sums.streamBytes),
    streams_per_second: shareResults(sums.streams),
  };
}

function shareResults({ mean: average, p99, max }: TrafficShare) {
  return { mean: rounded(average), p99: rounded(p99), max: rounded(max) };
}

/** Percentiles by nearest rank. */
function percentilesOf(values: readonly Millis[]): Percentiles {
  const sorted = ascending(values);
  return {
    count: sorted.length,
    mean_ms: rounded(mean(sorted)),
    p50_ms: rounded(quantile(sorted, 0.5)),
    p90_ms: rounded(quantile(sorted, 0.9)),
    p99_ms: rounded(quantile(sorted, 0.99)),
    max_ms: rounded(sorted.at(-1)),
  };
}

/** Rounds to three decimals. Converts undefined to null, because JSON cannot represent undefined. */
function rounded(value: number): number;
function rounded(value: number | undefined): number | null;
function rounded(value: number | undefined): number | null {
  return value === undefined ? null : Math.round(value * 1000) / 1000;
}
