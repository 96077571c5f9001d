import * as s from './schema.ts';

/** What an agent records and reports about its handlers; `reeve handlers -json` prints these shapes. */

/** Why a handler ran. */
export const RUN_CAUSES = [
  'event',
  'start',
  'change',
  'reload',
  'resync',
  'retry',
  'approve',
  'rerun',
  'interrupted',
  'test',
  'process',
] as const;
export type RunCause = (typeof RUN_CAUSES)[number];

/** What ran, if it was not a handler. */
const RUN_KINDS = ['renderer', 'check'] as const;
export type RunKind = (typeof RUN_KINDS)[number];

/** One run as recorded. */
export const RUN_RECORD = s.object({
  /** Counts up over all handlers and restarts. */
  id: s.count,
  /** Its name, or a renderer's. */
  handler: s.text,
  /** Absent: a handler's run. Handlers and renderers may share a name. */
  kind: s.optional(s.oneOf(RUN_KINDS)),
  cause: s.oneOf(RUN_CAUSES),
  /** In Serf's words, such as `member-join` or `user-event: deploy`; for a view its size and generation. */
  event: s.text,
  attempt: s.count,
  started: s.time,
  /** `interrupted`: the agent ended before the run did. */
  state: s.oneOf(['running', 'ok', 'failed', 'interrupted']),
  duration_ms: s.optional(s.number),
  exit: s.optional(s.text),
  /** Of a renderer that failed: the step that did. */
  step: s.optional(s.text),
  stdout: s.optional(s.text),
  stderr: s.optional(s.text),
  /** The event as JSON text, for running it again; absent when it was too large, or for a view. */
  content: s.optional(s.text),
});
export type RunRecord = s.Infer<typeof RUN_RECORD>;

/** The state and figures of one handler. */
const HANDLER_STATUS_FIELDS = {
  state: s.oneOf(['idle', 'running', 'waiting', 'held', 'retrying', 'starting']),
  queued: s.count,
  /** Runs under way. */
  running: s.count,
  runs: s.count,
  failures: s.count,
  dropped: s.count,
  /** What holds it back, in sentences. */
  holds: s.texts,
  /** Figures of its kind: `generation`, `members`, `in_flight`, `delivered`, `restarts`. */
  figures: s.map(s.number),
};
const HANDLER_STATUS = s.object(HANDLER_STATUS_FIELDS);
export type HandlerStatus = s.Infer<typeof HANDLER_STATUS>;

/** One handler in a listing. */
export const HANDLER_RECORD = s.object({
  ...HANDLER_STATUS_FIELDS,
  name: s.text,
  /** `script` and `module` are those of `event_handlers`. */
  kind: s.text,
  command: s.text,
  last: s.nullable(RUN_RECORD),
});
export type HandlerRecord = s.Infer<typeof HANDLER_RECORD>;

/** The result of a run that was asked for. */
export const OUTCOME_RECORD = s.object({ ok: s.flag, exit: s.text, stdout: s.text, stderr: s.text });
export type OutcomeRecord = s.Infer<typeof OUTCOME_RECORD>;

export const HANDLER_TEST_REQUEST = s.request({
  name: s.text,
  /** An event as JSON, or the number of a recorded run; absent for a handler of the view. */
  event: s.optional(s.text),
  run: s.optional(s.count),
  /** Run it for real, without answering anybody. */
  execute: s.flag,
});
export type HandlerTestRequest = s.Infer<typeof HANDLER_TEST_REQUEST>;

/** What a handler would do with an event, and the result if it was run. */
export const HANDLER_TEST_RECORD = s.object({
  handler: s.text,
  verdict: s.text,
  would_run: s.flag,
  command: s.text,
  environment: s.map(s.text),
  stdin: s.text,
  executed: s.nullable(OUTCOME_RECORD),
});
export type HandlerTestRecord = s.Infer<typeof HANDLER_TEST_RECORD>;

/** What may stand before a command of `event_handlers`, and variables before its program, as long as no quote is in them. */
const EVENT = String.raw`(?:\*|member-\w+|(?:user|query)(?::[^\s,=]*)?)`;
const FILTER = new RegExp(`^${EVENT}(?:,${EVENT})*=`);
const PROGRAM = /^(?:\w+=[\w.,:/@%+-]*\s+)*(?:[\w.-]*\/)*([\w.-]{1,64})(?:\s|$)/;

/**
 * A handler's name for those who may not see commands. One of `event_handlers` is named by its command, which may hold a
 * password: only its program is told.
 */
export function shownHandler(name: string): string {
  if (/^[\w.-]{1,64}$/.test(name)) return name;
  return PROGRAM.exec(name.replace(FILTER, '').trim())?.[1] ?? 'script';
}
