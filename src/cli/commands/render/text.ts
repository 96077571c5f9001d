import type { HealthProblem } from '../../../api/health.ts';
import type {
  CommandRecord,
  PreviewRecord,
  RendererRecord,
  RenderRunRecord,
} from '../../../api/renderers.ts';
import { keptText } from '../../../api/renderers.ts';
import { capital } from '../../../base/format.ts';
import { plural } from '../../../base/text.ts';
import { clock } from '../../../system/local-time.ts';
import { fitColumns, tableLines, wrapHanging } from '../../layout.ts';
import { printable } from '../../style.ts';

/**
 * If a renderer's command has failed, the list of renderers shows at most this many lines of the command's output, so
 * that the other renderers stay visible.
 */
const LISTED_LINES = 20;

/** The text for an agent without a running renderer. Any problem of a renderer then means that it waits for its template. */
export function noRenderersText(problems: readonly HealthProblem[], width: number): string {
  const waiting = problems.filter(({ what }) => what === 'renderer');
  if (waiting.length === 0)
    return "No renderers: add 'renderers' to the configuration, see docs/renderers.md.";
  return waiting
    .flatMap(({ text, next }) => [capital(text), `  ${next}`])
    .flatMap((line) => wrapHanging(printable(line), width))
    .join('\n');
}

export function renderersText(renderers: readonly RendererRecord[], width: number): string {
  const rows = renderers.map((renderer) => [
    renderer.name,
    renderer.state,
    plural(renderer.members, 'member'),
    renderer.target,
    lastText(renderer),
  ]);
  const details = renderers.flatMap(rendererProblems).flatMap((line) => wrapHanging(printable(line), width));
  const { kept, below } = fitColumns(['NAME', 'STATE', 'MEMBERS', 'TARGET', 'LAST'], rows, width);
  const [titles, ...starts] = tableLines(kept);
  const table = [titles, ...starts.flatMap((start, at) => [start, ...(below[at] ?? [])])].join('\n');
  return details.length === 0 ? table : `${table}\n\n${details.join('\n')}`;
}

function lastText({ attempts }: RendererRecord): string {
  const last = attempts.at(-1);
  return last === undefined
    ? 'nothing yet'
    : `${last.outcome} ${clock(last.at, new Date())} (${last.reason})`;
}

export function rendererProblems({
  name,
  holds,
  leftOut,
  damped,
  attempts,
  kept = [],
  warnings = [],
  notes = [],
}: RendererRecord): readonly string[] {
  const last = attempts.at(-1);
  return [
    ...holds.map(({ guard, text }) => `${name}: HELD by ${guard}: ${text}`),
    ...(kept.length === 0 ? [] : [`${name}: ${keptText(kept)}`]),
    ...(holds.every(({ guard }) => guard === 'settle')
      ? []
      : [`${name}: to allow this update once, run 'reeve handlers approve ${name}'`]),
    ...(last?.error === undefined
      ? []
      : [`${name}: FAILED: ${last.error}`, ...last.commands.flatMap(outputOf).slice(-LISTED_LINES)]),
    ...[...warnings, ...notes].map((text) => `${name}: WARNING: ${text}`),
    ...leftOut.map((omission) => `${name}: left out ${JSON.stringify(omission.name)}: ${omission.why}`),
    ...damped.map((node) => `${name}: excluded because it is flapping: ${JSON.stringify(node)}`),
  ];
}

/** Describes what a render would change, and any guards that are blocking the change. */
export function previewText(name: string, found: PreviewRecord, withDiff: boolean): string {
  const lines: string[] = [];
  if (withDiff && found.diff !== '') lines.push(found.diff);
  if (withDiff && !found.same && found.diff === '') {
    lines.push('(The file is not world-readable: use the unix socket or an RPC key to see the diff.)');
  }
  if (!withDiff) {
    const what = found.same ? 'is up to date' : 'would change';
    lines.push(`${name}: ${found.target} ${what} (${plural(found.members, 'member')})`);
  }
  for (const { name: node, why } of found.leftOut)
    lines.push(printable(`# left out ${JSON.stringify(node)}: ${why}`));
  for (const text of found.notes ?? []) lines.push(`# warning: ${printable(text)}`);
  for (const { guard, text } of found.holds) lines.push(`# held by ${guard}: ${printable(text)}`);
  return lines.join('\n');
}

/** Describes the result of a render, with the output of failed commands. */
export function runText(name: string, { attempt, holds, notes = [] }: RenderRunRecord): string {
  if (attempt === undefined) {
    const reasons = holds.map(({ guard, text }) => `  ${guard}: ${printable(text)}`);
    return [`${name}: a guard blocked the update, so nothing was written`, ...reasons].join('\n');
  }
  const steps = attempt.commands.map(
    ({ step, outcome, durationMs }) => `  ${step}: ${outcome} (${durationMs} ms)`,
  );
  const error = attempt.error === undefined ? [] : [`  ${attempt.error}`];
  const head = `${name}: ${attempt.outcome} (${plural(attempt.members, 'member')}, ${attempt.durationMs} ms)`;
  const held = holds.map(({ guard, text }) => `  held by ${guard}: ${printable(text)}`);
  const warnings = notes.map((text) => `  warning: ${printable(text)}`);
  return [head, ...warnings, ...held, ...steps, ...error, ...attempt.commands.flatMap(outputOf)].join('\n');
}

function outputOf({ ok, stdout, stderr }: CommandRecord): readonly string[] {
  if (ok) return [];
  const lines = `${stdout}${stderr}`.trim().split('\n');
  return lines.filter((line) => line !== '').map((line) => `    | ${line}`);
}
