import { formatDuration } from '../../base/duration.ts';
import type { Simulation } from '../run/simulation.ts';
import { FAULTS, type FaultName } from '../world/faults.ts';
import { chartsOf } from './charts.ts';
import { bytes, conditionsText, seconds } from './format.ts';
import { causeRows, detectionNotes, type LatencyRow, partitionRows } from './latency.ts';
import { escaped, plainNumber } from './line-chart.ts';
import type { Results } from './results.ts';
import { failureRows, formedText, leaversText, traceText, trafficRows } from './text.ts';

/** Renders the report as a self-contained HTML page. `command` is the command line of the run. */
export function resultsPage(simulation: Simulation, results: Results, command: string): string {
  const title = `${results.nodes} nodes, ${results.profile}, seed ${results.seed}`;
  const parts = [
    '<!doctype html>',
    '<html lang="en"><head><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width,initial-scale=1">',
    '<meta name="color-scheme" content="light dark">',
    `<title>Simulation: ${escaped(title)}</title>`,
    `<style>${PAGE_STYLE}</style></head><body><main>`,
    header(results, title, command),
    tiles(results),
    `<section class="charts">${chartsOf(simulation)
      .map((chart) => `<figure>${chart}</figure>`)
      .join('\n')}</section>`,
    '<div class="tables">',
    steps(results),
    times(results),
    falsePositives(results),
    bandwidth(results),
    timingsSection(results),
    faults(results),
    '</div>',
    `<footer>${escaped(traceText(results))}</footer>`,
    '</main></body></html>',
    '',
  ];
  return parts.filter((part) => part !== '').join('\n');
}

function header(results: Results, title: string, command: string): string {
  const [word, className] = badgeOf(results);
  const secret = results.encrypted ? ', encrypted' : '';
  return [
    `<header><h1>${escaped(title)} <span class="badge ${className}">${word}</span></h1>`,
    `<p>Network: ${escaped(conditionsText(results.weather))}${secret}. The cluster ${formedText(results)} and was observed for ${seconds(results.duration_ms)} of virtual time.</p>`,
    `<p><code>${escaped(command)}</code></p></header>`,
  ].join('\n');
}

/** Returns the outcome of the simulation as one word, and the style of the outcome's badge. */
function badgeOf(results: Results): readonly [word: string, look: 'good' | 'bad' | 'warn'] {
  if (!results.complete) return ['interrupted', 'warn'];
  if (!results.converged) return ['not converged', 'bad'];
  return results.nodes_at_end === 0 ? ['no nodes running', 'warn'] : ['converged', 'good'];
}

function tiles(results: Results): string {
  const { detection, partitions, user_events: events, false_positives: wrong, bandwidth: sent } = results;
  const list: (readonly [value: string, label: string])[] = [];
  if (results.steps.length > 0) {
    list.push([
      seconds(results.converged ? results.converged_ms : null),
      'convergence time after the last step',
    ]);
  }
  if (detection.count > 0) {
    list.push([seconds(detection.first.p50_ms), 'failure detection by the first member, median']);
    list.push([seconds(detection.all.p50_ms), 'failure detection by all members, median']);
  }
  if (partitions.isolated.count > 0) {
    list.push([
      seconds(partitions.isolated.all.p50_ms),
      'detection of an isolated node by all others, median',
    ]);
  }
  if (events.sent > 0) list.push([seconds(events.each.p99_ms), 'user event latency, p99']);
  list.push([plainNumber(wrong.quiet.announcements), 'false positives caused by network conditions alone']);
  if (sent !== null) {
    const mean = sent.datagram_bytes_per_second.mean + sent.stream_bytes_per_second.mean;
    list.push([bytes(mean), 'traffic sent per node, mean']);
  }
  const tile = ([value, label]: readonly [string, string]): string =>
    `<div class="tile"><b>${escaped(value)}</b><span>${escaped(label)}</span></div>`;
  return `<section class="tiles">${list.map(tile).join('')}</section>`;
}

/** Renders a table with one text column followed by numeric columns. Returns '' if there are no rows. */
function table(
  title: string,
  head: readonly string[],
  rows: readonly (readonly string[])[],
  note = '',
): string {
  if (rows.length === 0) return '';
  const cells = (row: readonly string[], tag: 'td' | 'th'): string =>
    `<tr>${row.map((cell) => `<${tag}>${escaped(cell)}</${tag}>`).join('')}</tr>`;
  return [
    `<section><h2>${escaped(title)}</h2><div class="scroll"><table><thead>${cells(head, 'th')}</thead><tbody>`,
    ...rows.map((row) => cells(row, 'td')),
    `</tbody></table></div>${note === '' ? '' : `<p class="note">${escaped(note)}</p>`}</section>`,
  ].join('\n');
}

function convergenceText(step: Results['steps'][number]): string {
  if (!step.asks_agreement) return '';
  return step.agreed_ms === null ? 'never' : seconds(step.agreed_ms);
}

function steps({ steps: list }: Results): string {
  return table(
    'Steps',
    ['step', 'start', 'end', 'converged after'],
    list.map((step) => [
      step.text,
      seconds(step.at_ms),
      step.until_ms === step.at_ms ? '' : seconds(step.until_ms),
      convergenceText(step),
    ]),
  );
}

function times(results: Results): string {
  const { detection, leaves, joins, user_events: events } = results;
  const rows: readonly LatencyRow[] = [
    ['failure detection, first member', detection.first],
    ['failure detection, each member', detection.each],
    ['failure detection, all members', detection.all],
    ...causeRows(results),
    ['failure dissemination', detection.dissemination],
    ...partitionRows(results),
    ['leave, each member', leaves.each],
    ['leave, all members', leaves.all],
    ['join, each member', joins.each],
    ['join, all members', joins.all],
    ['user event, each member', events.each],
    ['user event, all members', events.all],
  ];
  const line = ([label, spread]: LatencyRow): string[] => [
    label,
    plainNumber(spread.count),
    ...[spread.mean_ms, spread.p50_ms, spread.p90_ms, spread.p99_ms, spread.max_ms].map(seconds),
  ];
  const notes = [
    ...detectionNotes(results),
    ...(leaves.called_failed.announcements === 0 ? [] : [`${leaversText(leaves)}.`]),
    ...(events.missed === 0
      ? []
      : [`${events.missed} of ${events.missed + events.deliveries} user event deliveries were missed.`]),
  ];
  return table(
    'Latency',
    ['', 'count', 'mean', 'median', 'p90', 'p99', 'max'],
    rows.filter(([, spread]) => spread.count > 0).map(line),
    notes.join(' '),
  );
}

function falsePositives(results: Results): string {
  return table(
    'False positives (live members declared failed)',
    ['', 'times', 'members'],
    failureRows(results).map(([label, { announcements, members }]) => [
      label,
      plainNumber(announcements),
      plainNumber(members),
    ]),
  );
}

function bandwidth(results: Results): string {
  return table(
    'Traffic per node',
    ['', 'mean', 'p99', 'max'],
    trafficRows(results),
    'Counts UDP and TCP payloads, without headers. Only nodes that are still running at the end are included.',
  );
}

function timingsSection({ timings }: Results): string {
  return table(
    'Timings',
    ['', ''],
    Object.entries(timings).map(([key, value]) =>
      key.endsWith('_ms') ? [key.slice(0, -3), formatDuration(value)] : [key, String(value)],
    ),
  );
}

function faults({ faults: counts }: Results): string {
  return table(
    'Injected faults',
    ['', 'times'],
    Object.entries(counts).map(([name, count]) => [FAULTS[name as FaultName], plainNumber(count)]),
  );
}

/**
 * The style sheet of the HTML report. The report uses one column on narrow screens and two columns on wide
 * screens, and has a light and a dark theme.
 */
const PAGE_STYLE = `
:root{color-scheme:light dark;--paper:#fff;--ground:#f3f4f6;--ink:#1b1d21;--soft:#5d636e;--line:#e3e5e9}
@media(prefers-color-scheme:dark){:root{--paper:#16181c;--ground:#0d0e11;--ink:#e9eaec;--soft:#9aa0aa;--line:#2a2d33}}
*{box-sizing:border-box}
body{margin:0;background:var(--ground);color:var(--ink);font:15px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,Helvetica,Arial,sans-serif}
main{max-width:1500px;margin:0 auto;padding:28px 24px 48px}
h1{font-size:26px;margin:0 0 6px;letter-spacing:-.01em}h2{font-size:16px;margin:0 0 10px}
p{margin:4px 0;color:var(--soft)}code{font:13px ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;color:var(--ink);overflow-wrap:anywhere}
.badge{font-size:13px;font-weight:600;letter-spacing:0;padding:3px 10px;border-radius:99px;vertical-align:4px;color:#fff}
.good{background:#16794c}.bad{background:#b3261e}.warn{background:#8a5a00}
.tiles{display:grid;grid-template-columns:repeat(auto-fit,minmax(170px,1fr));gap:14px;margin:22px 0}
.tile,.tables section{background:var(--paper);border:1px solid var(--line);border-radius:10px;padding:16px 18px}
.tile b{display:block;font-size:25px;font-weight:650;font-variant-numeric:tabular-nums;letter-spacing:-.01em}
.tile span{color:var(--soft);font-size:13px;line-height:1.35;display:block}
.charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,560px),1fr));gap:16px}
figure{margin:0;background:var(--paper);border:1px solid var(--line);border-radius:10px;overflow:hidden}
figure svg{display:block;width:100%;height:auto}
.tables{columns:2 560px;column-gap:16px;margin-top:16px}.tables section{break-inside:avoid;margin-bottom:16px}
.scroll{overflow-x:auto}table{border-collapse:collapse;width:100%;font-size:13.5px;font-variant-numeric:tabular-nums}
th{font-weight:500;color:var(--soft);text-align:right;padding:2px 0 6px 14px;white-space:nowrap}
td{text-align:right;padding:5px 0 5px 14px;border-top:1px solid var(--line);white-space:nowrap}
th:first-child,td:first-child{text-align:left;padding-left:0;white-space:normal}
.note{font-size:13px;margin-top:10px}footer{color:var(--soft);margin-top:8px;font-size:13.5px}
`;

/** The size of each chart in pixels. */
const CHART = { width: 720, height: 400 };
const GAP = 16;
const HEADER = 104;
const WIDTH = 2 * CHART.width + 3 * GAP;

/** Renders only the plots and a heading as one SVG, for embedding in a page or a ticket. */
export function resultsPicture(simulation: Simulation, results: Results, command: string): string {
  const charts = chartsOf(simulation);
  const height = HEADER + Math.ceil(charts.length / 2) * (CHART.height + GAP);
  const [verdict] = badgeOf(results);
  const title = `${results.nodes} nodes, ${results.profile}, seed ${results.seed}: ${verdict}`;
  const placed = charts.map((chart, i) => {
    const x = GAP + (i % 2) * (CHART.width + GAP);
    const y = HEADER + Math.floor(i / 2) * (CHART.height + GAP);
    return chart.replace('<svg ', `<svg x="${x}" y="${y}" `);
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" role="img" aria-label="${escaped(title)}">`,
    '<style>.ground{fill:#f3f4f6}.head{font-size:24px;font-weight:600}.said{font-size:15px}.typed{font:13px monospace}',
    '@media(prefers-color-scheme:dark){.ground{fill:#0d0e11}}</style>',
    `<rect class="ground" width="${WIDTH}" height="${height}"/>`,
    // Place the headings after the charts, because the first chart's text styles apply to the whole document.
    ...placed,
    heading(34, 'title head', title),
    heading(60, 'note said', `Network: ${conditionsText(results.weather)}`),
    heading(84, 'label typed', command),
    '</svg>',
    '',
  ].join('\n');
}

function heading(y: number, className: string, content: string): string {
  return `<text x="${GAP + 4}" y="${y}" class="${className}">${escaped(content)}</text>`;
}
