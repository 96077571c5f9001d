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
export type RunKind = 'renderer' | 'check';

/** One run as recorded. */
export interface RunRecord {
  /** Counts up over all handlers and restarts. */
  readonly id: number;
  /** Its name, or a renderer's. */
  readonly handler: string;
  /** Absent: a handler's run. Handlers and renderers may share a name. */
  readonly kind?: RunKind;
  readonly cause: RunCause;
  /** In Serf's words, such as `member-join` or `user-event: deploy`; for a view its size and generation. */
  readonly event: string;
  readonly attempt: number;
  /** ISO 8601. */
  readonly started: string;
  /** `interrupted`: the agent ended before the run did. */
  readonly state: 'running' | 'ok' | 'failed' | 'interrupted';
  readonly duration_ms?: number;
  readonly exit?: string;
  /** Of a renderer that failed: the step that did. */
  readonly step?: string;
  readonly stdout?: string;
  readonly stderr?: string;
  /** The event as JSON text, for running it again; absent when it was too large, or for a view. */
  readonly content?: string;
}

/** The state and figures of one handler. */
export interface HandlerStatus {
  readonly state: 'idle' | 'running' | 'waiting' | 'held' | 'retrying' | 'starting';
  readonly queued: number;
  /** Runs under way. */
  readonly running: number;
  readonly runs: number;
  readonly failures: number;
  readonly dropped: number;
  /** What holds it back, in sentences. */
  readonly holds: readonly string[];
  /** Figures of its kind: `generation`, `members`, `in_flight`, `delivered`, `restarts`. */
  readonly figures: Readonly<Record<string, number>>;
}

/** One handler in a listing. */
export interface HandlerRecord extends HandlerStatus {
  readonly name: string;
  /** `script` and `module` are those of `event_handlers`. */
  readonly kind: string;
  readonly command: string;
  readonly last: RunRecord | null;
}

/** The result of a run that was asked for. */
export interface OutcomeRecord {
  readonly ok: boolean;
  readonly exit: string;
  readonly stdout: string;
  readonly stderr: string;
}

export interface HandlerTestRequest {
  readonly name: string;
  /** An event as JSON, or the number of a recorded run; absent for a handler of the view. */
  readonly event?: string | undefined;
  readonly run?: number | undefined;
  /** Run it for real, without answering anybody. */
  readonly execute: boolean;
}

/** What a handler would do with an event, and the result if it was run. */
export interface HandlerTestRecord {
  readonly handler: string;
  readonly verdict: string;
  readonly would_run: boolean;
  readonly command: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly stdin: string;
  readonly executed: OutcomeRecord | null;
}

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
