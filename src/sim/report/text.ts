import { wrapWords } from '../../base/wrap.ts';
import { bytes, conditionsText, perSecond, seconds } from './format.ts';
import { causeRows, detectionNotes, type LatencyRow, partitionRows } from './latency.ts';
import type { Results } from './results.ts';

/** Functions that style text for a terminal. Each function returns the text unchanged if the output is not a terminal. */
export interface TextPaint {
  readonly bold: (text: string) => string;
  readonly dim: (text: string) => string;
  readonly red: (text: string) => string;
  readonly green: (text: string) => string;
  readonly yellow: (text: string) => string;
}

const WIDTH = 80;
const STEPS_SHOWN = 40;
const CELL = 9;

/** The report for a terminal or a pipe, at most 80 columns wide. */
export function resultsText(results: Results, paint: TextPaint): string[] {
  const lines = [
    paint.bold(headline(results)),
    ...conditions(results).map((line) => `  ${line}`),
    '',
    ...stepLines(results, paint),
    ...timeLines(results, paint),
    ...falsePositiveLines(results, paint),
    ...bandwidthLines(results, paint),
    verdict(results, paint),
    paint.dim(traceText(results)),
  ];
  return lines;
}

/** Describes the trace hash. An interrupted simulation cannot be reproduced from its command line alone. */
export function traceText({ trace_hash: hash, complete }: Results): string {
  return complete
    ? `Trace ${hash}: the same command always produces this trace.`
    : `Trace ${hash} covers only the run before the interruption.`;
}

/** How long the cluster took to form. */
export function formedText({ formed_ms: ms, complete }: Results): string {
  if (ms !== null) return `formed in ${seconds(ms)}`;
  return complete ? 'never formed' : 'had not formed yet';
}

function headline(results: Results): string {
  const stopped = results.complete ? '' : ' · interrupted';
  return `${results.nodes} nodes · ${results.profile} · seed ${results.seed}${stopped}`;
}

function conditions(results: Results): string[] {
  return [
    ...wrapped(
      `network: ${conditionsText(results.weather)}; gossip ${results.encrypted ? 'encrypted' : 'unencrypted'}`,
    ),
    `${formedText(results)}, then observed for ${seconds(results.duration_ms)}`,
  ];
}

/** Wraps text to the report's width, allowing for the indent. */
function wrapped(text: string): string[] {
  return wrapWords(text.split(' '), WIDTH - 2, (word) => word.length);
}

function convergenceText(step: Results['steps'][number]): string {
  if (step.agreed_ms !== null) return after(step.agreed_ms);
  return step.asks_agreement ? 'never' : '';
}

function stepLines({ steps }: Results, paint: TextPaint): string[] {
  if (steps.length === 0) return [];
  const shown = steps.slice(0, STEPS_SHOWN);
  const hidden = steps.length - shown.length;
  return [
    row(paint.bold('Steps'), 'Steps'.length, ['converged']),
    ...shown.map((step) => {
      const at = seconds(step.at_ms).padStart(11);
      const agreed = convergenceText(step);
      const text = `${at}  ${step.text}`;
      return text.length + agreed.length + 1 <= WIDTH
        ? (text + agreed.padStart(WIDTH - text.length)).trimEnd()
        : `${text.slice(0, WIDTH - agreed.length - 2)}… ${agreed}`;
    }),
    ...(hidden > 0 ? [paint.dim(`             and ${hidden} more`)] : []),
    '',
  ];
}

function after(ms: number): string {
  return ms === 0 ? 'immediately' : `after ${seconds(ms)}`;
}

/** A label followed by right-aligned cells. `length` is the label's width without escape sequences. */
function row(label: string, length: number, cells: readonly string[]): string {
  const right = cells.map((cell) => cell.padStart(CELL)).join('');
  return label + ' '.repeat(Math.max(1, WIDTH - length - right.length)) + right;
}

function timeLines(results: Results, paint: TextPaint): string[] {
  const { detection, leaves, joins, user_events: events } = results;
  const rows: readonly LatencyRow[] = [
    ['failure detection, first member', detection.first],
    ['failure detection, all members', detection.all],
    ...causeRows(results),
    ['failure dissemination', detection.dissemination],
    ...partitionRows(results),
    ['leave, all members', leaves.all],
    ['join, all members', joins.all],
    ['user event, each member', events.each],
    ['user event, all members', events.all],
  ];
  const filled = rows.filter(([, spread]) => spread.count > 0);
  const notes = detectionNotes(results).flatMap(wrapped);
  if (filled.length === 0 && notes.length === 0) return [];
  const head = ['count', 'median', 'p90', 'p99', 'max'];
  return [
    row(paint.bold('Latency'), 'Latency'.length, head),
    ...filled.map(([label, spread]) =>
      row(`  ${label}`, label.length + 2, [
        String(spread.count),
        ...[spread.p50_ms, spread.p90_ms, spread.p99_ms, spread.max_ms].map(seconds),
      ]),
    ),
    ...notes.map((line) => `  ${line}`),
    ...remarks(results, paint),
    '',
  ];
}

function remarks({ detection, leaves, user_events: events }: Results, paint: TextPaint): string[] {
  const lines: string[] = [];
  if (leaves.called_failed.announcements > 0) lines.push(paint.yellow(`  ${leaversText(leaves)}`));
  if (detection.unknown_to_some > 0) {
    lines.push(
      paint.yellow(
        `  ${detection.unknown_to_some} of ${detection.count} failures were not detected by every member`,
      ),
    );
  }
  if (events.missed > 0) {
    const total = events.deliveries + events.missed;
    lines.push(paint.yellow(`  ${events.missed} of ${total} user event deliveries were missed`));
  }
  return lines;
}

/** Describes members that left gracefully but were declared failed, because their leave intent arrived late. */
export function leaversText({ called_failed: { announcements, members } }: Results['leaves']): string {
  const who = `${members} ${members === 1 ? 'member that left was' : 'members that left were'}`;
  return `${who} declared failed ${announcements} ${announcements === 1 ? 'time' : 'times'}: the leave arrived late`;
}

/** Returns the table rows that list the false positives by cause. */
export function failureRows({ false_positives: wrong }: Results) {
  return [
    ['by or about a paused or just reconnected member', wrong.paused_or_healed],
    ['as a side effect of a partition or pause elsewhere', wrong.aftermath],
    ['with no partition or pause', wrong.quiet],
  ] as const;
}

function falsePositiveLines(results: Results, paint: TextPaint): string[] {
  const { quiet } = results.false_positives;
  return [
    row(paint.bold('False positives'), 'False positives'.length, ['times', 'members']),
    ...failureRows(results).map(([label, count]) => {
      const cells = [String(count.announcements), String(count.members)];
      const line = row(`  ${label}`, label.length + 2, cells);
      return count === quiet && count.announcements > 0 ? paint.red(line) : line;
    }),
    '',
  ];
}

/** Formats the traffic that each node sent per second, as the mean, the 99th percentile and the maximum. */
export function trafficRows({ bandwidth }: Results): readonly (readonly [label: string, ...string[]])[] {
  if (bandwidth === null) return [];
  const rows = [
    ['datagrams', bandwidth.datagram_bytes_per_second, bytes],
    ['', bandwidth.datagrams_per_second, perSecond],
    ['streams', bandwidth.stream_bytes_per_second, bytes],
    ['', bandwidth.streams_per_second, perSecond],
  ] as const;
  return rows.map(([label, share, unit]) => [label, unit(share.mean), unit(share.p99), unit(share.max)]);
}

function bandwidthLines(results: Results, paint: TextPaint): string[] {
  const rows = trafficRows(results);
  if (rows.length === 0) return [];
  const wide = (text: string): string => text.padStart(13);
  return [
    row(paint.bold('Traffic per node'), 'Traffic per node'.length, ['mean', 'p99', 'max'].map(wide)),
    ...rows.map(([label, ...cells]) => row(`  ${label}`, label.length + 2, cells.map(wide))),
    '',
  ];
}

function verdict(results: Results, paint: TextPaint): string {
  if (!results.complete) {
    return paint.yellow(
      results.converged
        ? 'Interrupted; at that point all members agreed about who is alive.'
        : 'Interrupted before all members agreed.',
    );
  }
  if (!results.converged) {
    return paint.red('NOT CONVERGED: some running members disagree about who is alive.');
  }
  if (results.nodes_at_end === 0) return paint.yellow('No nodes are running, so convergence does not apply.');
  if (results.steps.length === 0) return paint.green('All members agree about who is alive.');
  const { converged_ms: ms } = results;
  const when = ms === null || ms === 0 ? 'when the last step ended' : `${seconds(ms)} after the last step`;
  return paint.green(`Converged: all members agreed about who is alive ${when}.`);
}
