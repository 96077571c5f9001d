import {
  type HandlerRecord,
  type HandlerSyncRecord,
  type HandlerTestRecord,
  handlerLabels,
  moduleOf,
  noCatchUpText,
  type OutcomeRecord,
  type RunRecord,
} from '../../../api/handlers.ts';
import * as s from '../../../api/schema.ts';
import { formatDuration } from '../../../base/duration.ts';
import { capital, listed } from '../../../base/format.ts';
import { jsonIn, plural } from '../../../base/text.ts';
import { clock } from '../../../system/local-time.ts';
import { GAP, nextColumnAt, tableLines } from '../../layout.ts';
import { clip, type Paint, type Palette, printable } from '../../style.ts';

/**
 * Even on a narrow terminal, a handler's command is never truncated to less than this width. JSON output is never
 * truncated.
 */
const MIN_COMMAND_WIDTH = 20;
const SECOND = 1_000;
const MEMBER_EVENT = s.object({ members: s.list(s.object({ name: s.text })), catch_up: s.or(s.flag, false) });

const NO_HANDLERS = [
  "This agent has no handlers. To declare one, save this as /etc/reeve/handlers.json, and run 'reeve reload':",
  '  { "handlers": { "hello": { "events": ["user:hello"], "run": "echo hello" } } }',
  "To try it, run 'reeve event hello', and then 'reeve handlers log hello'.",
].join('\n');

export interface TextOptions {
  readonly paint: Palette;
  /** Terminal width in cells. */
  readonly width: number;
  /** The current time in milliseconds, used to compute the age of a run. */
  readonly now: number;
}

export function handlersText(handlers: readonly HandlerRecord[], options: TextOptions): string {
  if (handlers.length === 0) return NO_HANDLERS;
  const { paint, width } = options;
  const head = ['NAME', 'KIND', 'STATE', 'RUNS', 'FAILED', 'QUEUED', 'DROPPED', 'LAST RUN', 'COMMAND'];
  const rows = handlers.map((handler) => [
    printable(handler.name),
    handler.kind,
    handler.state,
    String(handler.runs),
    String(handler.failures),
    String(handler.queued),
    String(handler.dropped),
    lastText(handler, options.now),
    // Do not repeat the command of an `event_handlers` entry. The entry's name is the configured string, which already
    // includes the command.
    handler.name.endsWith(handler.command) ? '' : printable(handler.command),
  ]);
  const available = Math.max(
    MIN_COMMAND_WIDTH,
    width - nextColumnAt([head, ...rows].map((row) => row.slice(0, -1))),
  );
  const [heading = '', ...body] = tableLines([
    head,
    ...handlers.map((handler, at) => {
      const paints = rowPaints(handler, paint);
      return (rows[at] ?? []).map((cell, i) =>
        (paints[i] ?? same)(i === head.length - 1 ? clip(cell, available) : cell),
      );
    }),
  ]);
  const lines = [paint.dim(heading)];
  handlers.forEach((handler, i) => {
    lines.push(body[i] ?? '');
    for (const hold of handler.holds) lines.push(paint.yellow(`${GAP}held: ${printable(hold)}`));
  });
  const unrecorded = handlerLabels(handlers).filter((_, at) => handlers[at]?.no_catch_up);
  if (unrecorded.length > 0) lines.push('', paint.yellow(`${printable(noCatchUpText(unrecorded))}.`));
  return lines.join('\n');
}

export function syncText(result: HandlerSyncRecord, paint: Palette): string {
  const { removed, live, problems } = result;
  const head = syncOutcome(result, paint);
  const sent = `sent ${plural(removed.length, 'removal')} and ${plural(live.length, 'live member')}`;
  return [`${head}: ${sent}`, ...problems.map((text) => printable(capital(text)))].join('\n');
}

function syncOutcome({ finished, failed }: HandlerSyncRecord, paint: Palette): string {
  if (!finished) return paint.yellow('still running');
  return failed.length > 0 ? paint.red('failed') : paint.green('ok');
}

const same: Paint = (text) => text;

function rowPaints(handler: HandlerRecord, paint: Palette): readonly (Paint | undefined)[] {
  const states: Partial<Record<HandlerRecord['state'], Paint>> = {
    held: paint.yellow,
    retrying: paint.yellow,
    running: paint.cyan,
  };
  const last = { ok: paint.green, failed: paint.red, interrupted: paint.red, running: paint.cyan };
  return [
    paint.bold,
    undefined,
    states[handler.state],
    undefined,
    handler.failures > 0 ? paint.red : undefined,
    undefined,
    handler.dropped > 0 ? paint.red : undefined,
    handler.last === null ? paint.dim : last[handler.last.state],
    paint.dim,
  ];
}

function lastText({ last }: HandlerRecord, now: number): string {
  if (last === null) return 'never';
  return `${last.state} ${ageText(now - Date.parse(last.started))} ago`;
}

/** Formats an age in the largest unit that fits, such as `4s`, `3m`, `2h` or `5d`. */
export function ageText(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / SECOND));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3_600)}h`;
  return `${Math.floor(seconds / 86_400)}d`;
}

export function runsText(runs: readonly RunRecord[], { paint, now }: Omit<TextOptions, 'width'>): string {
  if (runs.length === 0) return 'No runs recorded.';
  return runs.map((run) => runText(run, paint, now)).join('\n\n');
}

/** Says how to see the input of the latest run, which the history omits. Empty if no run had any. */
export function inputHint(runs: readonly RunRecord[], testCommand: string): string {
  const run = runs.find(
    ({ kind, content, entries }) => kind === undefined && (content ?? entries) !== undefined,
  );
  if (run === undefined) return '';
  if (moduleOf(run.handler).module)
    return "A module's event has bytes and Maps; context.json has the same as text and objects.";
  const event = run.content === undefined ? '' : ` -event run:${run.id}`;
  return `A run gets no arguments. To see its stdin and variables: ${printable(testCommand)}${event}`;
}

function runText(run: RunRecord, paint: Palette, now: number): string {
  const mark = {
    ok: paint.green('ok'),
    failed: paint.red('failed'),
    interrupted: paint.red('interrupted'),
    running: paint.cyan('running'),
  }[run.state];
  const cause = run.cause === 'event' ? '' : ` (${run.cause})`;
  const attempt = run.attempt > 1 ? `, attempt ${run.attempt}` : '';
  const took = run.duration_ms === undefined ? '' : ` after ${formatDuration(run.duration_ms)}`;
  // The result of a successful handler run is always the same, unless a remark follows a semicolon.
  const silent = run.state === 'ok' && run.kind !== 'renderer' && !run.exit?.includes(';');
  const exit = run.exit === undefined || silent ? '' : `: ${printable(run.exit)}`;
  const remark = run.remark === undefined ? '' : `; ${printable(run.remark)}`;
  const head = `${paint.bold(`run ${run.id}`)}  ${clock(run.started, new Date(now))}  ${printable(run.event + membersText(run))}${cause}${attempt}`;
  return [
    head,
    `${GAP}${mark}${run.step === undefined ? '' : ` at ${run.step}`}${took}${exit}${processText(run)}${remark}`,
    ...outputLines('stdout', run.stdout ?? '', paint),
    ...outputLines('stderr', run.stderr ?? '', paint),
  ].join('\n');
}

function processText({ pid, timeout_ms: ms }: RunRecord): string {
  return pid === undefined ? '' : `: PID ${pid}, ${ms ? `timeout ${formatDuration(ms)}` : 'no timeout'}`;
}

function membersText({ content = '' }: RunRecord): string {
  const event = s.parse(MEMBER_EVENT, jsonIn(content));
  if (event === undefined) return '';
  return `: ${listed(event.members.map(({ name }) => name))}${event.catch_up ? ' (catch-up)' : ''}`;
}

export function outcomeText({ ok, exit, stdout, stderr }: OutcomeRecord, paint: Palette): string {
  const head = ok ? paint.green('ok') : paint.red('failed');
  const lines = [...outputLines('stdout', stdout, paint), ...outputLines('stderr', stderr, paint)];
  return [exit === '' ? head : `${head}: ${exit}`, ...lines].join('\n');
}

/** Prefixes each line of output with the stream's name. */
export function outputLines(name: string, text: string, paint: Palette): readonly string[] {
  if (text === '') return [];
  const lines = text.replace(/\n$/, '').split('\n');
  return lines.map((line) => `${GAP}${paint.dim(`${name} |`)} ${line}`);
}

/** Formats what a handler would do with an event. If the handler was executed, also formats the result. */
export function testText(test: HandlerTestRecord, paint: Palette): string {
  const lines = [`${paint.bold(printable(test.handler))} ${printable(test.verdict)}`];
  if (test.would_run || test.stdin !== '') {
    lines.push(`${GAP}${paint.dim('command |')} ${printable(test.command)}`);
    for (const [name, value] of Object.entries(test.environment)) {
      lines.push(`${GAP}${paint.dim('env     |')} ${printable(`${name}=${value}`)}`);
    }
    lines.push(...outputLines('stdin  ', test.stdin, paint));
  }
  if (test.executed === null) return lines.join('\n');
  const { ok, exit, stdout, stderr } = test.executed;
  lines.push('', `${GAP}${ok ? paint.green('ran') : paint.red('failed')}: ${printable(exit)}`);
  return [...lines, ...outputLines('stdout', stdout, paint), ...outputLines('stderr', stderr, paint)].join(
    '\n',
  );
}
