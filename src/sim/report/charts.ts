import { ascending, mean } from '../../base/math.ts';
import { plural } from '../../base/text.ts';
import { isDeath, type Propagation } from '../run/propagation.ts';
import type { Simulation } from '../run/simulation.ts';
import { actionText } from './format.ts';
import { lineChart, type Mark, type Series } from './line-chart.ts';

/** The maximum number of points per curve. More points would slow the page down without adding visible detail. */
const MAX_POINTS = 500;

type Point = readonly [x: number, y: number];

/** Renders the plots of a simulation as SVG. Empty plots are omitted. */
export function chartsOf(simulation: Simulation): string[] {
  return [
    membersChart(simulation),
    eventsChart(simulation),
    propagationChart(simulation),
    bandwidthChart(simulation),
  ].filter((chart) => chart !== '');
}

function membersChart(simulation: Simulation): string {
  const zero = simulation.zero ?? 0;
  const { known } = simulation.observer;
  const curve = (of: (point: (typeof known)[number]) => number): Point[] =>
    downsampled(known.map((point): Point => [(point.at - zero) / 1000, of(point)]));
  if (known.length === 0) return '';
  return lineChart({
    title: 'Members seen as alive',
    subtitle: 'Live members as seen by each node, and the actual number of running nodes; steps are shaded',
    x: {
      label: 'seconds since the cluster formed',
      min: (known[0]?.at ?? 0) / 1000 - zero / 1000,
      max: (simulation.now - zero) / 1000,
    },
    y: { label: 'members', min: 0 },
    marks: marksOf(simulation),
    series: [
      { label: 'min', points: curve(({ least: min }) => min), color: 1 },
      { label: 'mean', points: curve((point) => point.mean), color: 0 },
      { label: 'max', points: curve(({ most }) => most), color: 2 },
      { label: 'running', points: curve(({ running }) => running), style: 'dashed', color: 5 },
    ],
  });
}

function eventsChart({ observer }: Simulation): string {
  const { sent } = observer.events;
  const audience = mean(sent.map((event) => event.audience.size)) ?? 0;
  const all = sent.flatMap(({ learned }) => learned);
  if (all.length === 0 || audience === 0) return '';
  const slowest = sent.reduce((a, b) => ((a.learned.at(-1) ?? 0) >= (b.learned.at(-1) ?? 0) ? a : b));
  const total = sent.reduce((sum, event) => sum + event.audience.size, 0);
  return lineChart({
    title: 'User event propagation',
    subtitle: `${plural(sent.length, 'event')}; share reached, out of the members running when the event was sent`,
    x: { label: 'seconds since the event was sent' },
    y: { label: 'members reached, %', min: 0, max: 100 },
    series: [
      { label: 'all events', points: shares(all, total), color: 0 },
      { label: 'slowest event', points: shares(slowest.learned, slowest.audience.size), color: 1 },
    ],
  });
}

function propagationChart({ observer, now }: Simulation): string {
  const deaths = observer.propagation.all.filter(isDeath);
  const learned = deaths.flatMap((death) => death.learned);
  if (learned.length === 0) return '';
  const since = (of: (death: Propagation) => number | undefined): number[] =>
    deaths.flatMap((death) => {
      const at = of(death);
      return at === undefined ? [] : [at - death.at];
    });
  const series: Series[] = [
    {
      label: 'first member',
      points: shares(
        since(({ first }) => first),
        deaths.length,
      ),
      color: 2,
    },
    { label: 'each member', points: shares(learned, learned.length), color: 0 },
    {
      label: 'all members',
      points: shares(
        since(({ all }) => all),
        deaths.length,
      ),
      color: 1,
    },
  ];
  const longest = Math.max(
    ...learned.slice(-1),
    ...series.flatMap(({ points }) => points.map(([x]) => x * 1000)),
  );
  return lineChart({
    title: 'Failure detection',
    subtitle: `${plural(deaths.length, 'failure')}; cumulative share of failures detected over time`,
    x: { label: 'seconds since the failure', max: Math.min(longest, now) / 1000 },
    y: { label: 'detected, %', min: 0, max: 100 },
    series,
  });
}

function bandwidthChart(simulation: Simulation): string {
  const { traffic, zero = 0 } = simulation;
  if (traffic === undefined || traffic.points.length === 0) return '';
  const { points } = traffic;
  const curve = (of: (point: (typeof points)[number]) => number): Point[] =>
    downsampled(points.map((point): Point => [(point.at - zero) / 1000, of(point) / 1000]));
  return lineChart({
    title: 'Traffic per node',
    subtitle: 'Datagrams and streams together, without UDP and TCP headers; steps are shaded',
    x: { label: 'seconds since the cluster formed', min: 0, max: (simulation.now - zero) / 1000 },
    y: { label: 'kB/s', min: 0 },
    marks: marksOf(simulation),
    series: [
      { label: 'p99', points: curve(({ p99 }) => p99), color: 1 },
      { label: 'mean', points: curve((point) => point.mean), color: 0 },
    ],
  });
}

/** Returns the chart marks that show the start and the duration of each step. */
function marksOf({ steps, zero = 0, now }: Simulation): Mark[] {
  return steps.done
    .filter(({ step }) => step.action.type !== 'event')
    .map(({ at, until, step, members }) => ({
      from: (at - zero) / 1000,
      to: (Math.min(until, now) - zero) / 1000,
      label: actionText(step.action, members),
    }));
}

/**
 * Returns a step curve that shows how many of `times` have passed, as a percentage of `total`. The x axis is in
 * seconds.
 */
function shares(times: readonly number[], total: number): Point[] {
  const sorted = ascending(times);
  const every = Math.max(1, Math.ceil(sorted.length / MAX_POINTS));
  const points: Point[] = [[0, 0]];
  let before = 0;
  for (let i = every - 1; i < sorted.length + every - 1; i += every) {
    const place = Math.min(i, sorted.length - 1);
    const at = (sorted[place] ?? 0) / 1000;
    const share = (100 * (place + 1)) / Math.max(1, total);
    points.push([at, before], [at, share]);
    before = share;
  }
  return points;
}

/**
 * Limits the number of points in a curve. Splits the curve into segments and keeps each segment's minimum and maximum,
 * so that no spike is lost.
 */
function downsampled(points: readonly Point[], most: number = MAX_POINTS): Point[] {
  if (points.length <= most) return [...points];
  const stretch = Math.ceil((2 * points.length) / most);
  const kept: Point[] = [];
  for (let i = 0; i < points.length; i += stretch) {
    const part = points.slice(i, i + stretch);
    const low = part.reduce((a, b) => (b[1] < a[1] ? b : a));
    const high = part.reduce((a, b) => (b[1] > a[1] ? b : a));
    kept.push(...(low[0] <= high[0] ? [low, high] : [high, low]));
  }
  return kept;
}
