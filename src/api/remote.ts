// Operations that one member runs on others (`-node` and `-tag`), and the rules by which each target limits them.

import { type LostRecord, type OutcomeRecord, publicExit, type RunRecord } from './handlers.ts';
import * as s from './schema.ts';

/** What a target lets other members do with an operation. */
export interface RemoteRule {
  /** `key` is the gossip key alone. `admin` also requires `remote_admin` on the target. */
  readonly needs: 'key' | 'admin';
  /** True if the operation changes the target, which then logs the request. */
  readonly changes?: true;
  /** Refuses requests that are safe only for a local operator. */
  readonly accepts?: (request: never) => boolean;
  /** Copies the fields that may leave the host, so that a new field stays private until it is listed. */
  readonly redact: (reply: never, isAdmin: boolean, request: never) => unknown;
}

export const ON_MEMBERS_REQUEST = s.request({
  operation: s.text,
  /** The operation's request, as JSON. */
  request: s.text,
  nodes: s.texts,
  /** Filters of the form `key=regexp`. */
  tags: s.texts,
  /** The `remaining` members of the previous reply, which replace the filters. */
  remaining: s.optional(s.texts),
  /** Limits the time of the whole call. */
  waitMs: s.optional(s.count),
});

/** A target's answer. An error has a text only if the target may share it, because most texts quote its configuration. */
const ANSWER_FIELDS = {
  reply: s.optional(s.unknown),
  /** True if the target sets `remote_admin`. */
  admin: s.optional(s.flag),
  code: s.optional(s.text),
  text: s.optional(s.text),
};
export const TARGET_ANSWER = s.object(ANSWER_FIELDS);
export type TargetAnswer = s.Infer<typeof TARGET_ANSWER>;

/**
 * `unreachable`: the request did not arrive. `silent`: it may have been handled. `old`: the agent is older than this
 * request. `library`: an application, which has no handlers.
 */
const MEMBER_STATES = [
  'answered',
  'error',
  'stopped',
  'failed',
  'unreachable',
  'silent',
  'old',
  'serf',
  'library',
] as const;
export type MemberState = (typeof MEMBER_STATES)[number];

const MEMBER_ANSWER = s.object({
  node: s.text,
  role: s.optional(s.text),
  state: s.oneOf(MEMBER_STATES),
  ...ANSWER_FIELDS,
});
export type MemberAnswer<Reply = unknown> = Omit<s.Infer<typeof MEMBER_ANSWER>, 'reply'> & {
  readonly reply?: Reply;
};

export const ON_MEMBERS_REPLY = s.object({
  answers: s.list(MEMBER_ANSWER),
  /** The members that have not been asked, because the reply is full or the call has taken long. */
  remaining: s.texts,
});

/** `purge`, `notify.sh` or `script (2)` */
const SHORT_NAME = /^[\w.-]{1,128}(?: \(\d+\))?$/;

/** An entry of `event_handlers` is also known by its whole text, with which a member could test guesses of a password. */
export function hasShortName({ name }: { readonly name: string }): boolean {
  return SHORT_NAME.test(name);
}

function redactRun(run: RunRecord, handler: string, isAdmin: boolean): RunRecord {
  const { id, kind, cause, event, attempt, started, state, duration_ms, step, dismissed } = run;
  const { pid, timeout_ms, remark, stdout, stderr } = run;
  const exit = isAdmin ? run.exit : (run.shared_exit ?? publicExit(run.exit));
  return definedFields({
    ...{ id, handler, kind, cause, event, attempt, started, state, duration_ms, step, dismissed, exit },
    ...(isAdmin && { pid, timeout_ms, remark, stdout, stderr }),
  });
}

function definedFields<T extends object>(fields: { readonly [K in keyof T]: T[K] | undefined }): T {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T;
}

const LOG: RemoteRule = {
  needs: 'key',
  accepts: hasShortName,
  redact: (runs: readonly RunRecord[], isAdmin, { name }: { readonly name: string }) =>
    runs.map((run) => redactRun(run, name, isAdmin)),
};

const LOST: RemoteRule = {
  needs: 'key',
  accepts: hasShortName,
  redact: ({ events, unlisted, forgotten }: LostRecord, isAdmin) => ({
    events: events.map(({ name, cause, at, overtaken, payload, payload_base64 }) => ({
      ...{ name, cause, at, overtaken },
      ...(isAdmin && { payload, payload_base64 }),
    })),
    unlisted,
    forgotten,
  }),
};

interface RerunRequest {
  readonly name: string;
  readonly run: number;
  readonly lost?: string;
  readonly callers?: readonly string[];
}

/** A member could send the lost event anyway. Any other rerun may repeat a `poweroff` on a healthy host. */
const RERUN: RemoteRule = {
  needs: 'key',
  changes: true,
  accepts: (request: RerunRequest) =>
    hasShortName(request) && Boolean(request.lost) && request.run === 0 && request.callers === undefined,
  redact: ({ ok, exit, shared_exit, stdout, stderr, warning }: OutcomeRecord, isAdmin): OutcomeRecord => ({
    ok,
    exit: isAdmin ? exit : (shared_exit ?? publicExit(exit) ?? ''),
    stdout: isAdmin ? stdout : '',
    stderr: isAdmin ? stderr : '',
    // The local warning names the handler by its command.
    ...(warning !== undefined && { warning: 'earlier events of this name stay lost' }),
  }),
};

/** The reply of `inventory` depends on `remote_admin`, and the others need that key, so they have nothing to hide. */
const whole = (reply: unknown): unknown => reply;

const ADMIN_CHANGE: RemoteRule = { needs: 'admin', changes: true, redact: whole };

/**
 * The operations that other members may request, through `on-members`. The rules are not fields of `OPERATIONS`, because
 * the library publishes the type of that table.
 */
export const REMOTE_RULES = {
  'handler-log': LOG,
  'handler-rerun': RERUN,
  'handler-lost': LOST,
  'handler-dismiss': ADMIN_CHANGE,
  'handler-dismiss-all': { ...ADMIN_CHANGE, accepts: hasShortName },
  reload: ADMIN_CHANGE,
  inventory: { needs: 'key', redact: whole },
} satisfies Record<string, RemoteRule>;
