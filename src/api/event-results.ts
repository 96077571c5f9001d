import * as s from './schema.ts';

/** The results that `reeve event -wait` shows. */

export const EVENT_RESULTS = [
  'succeeded',
  'failed',
  'dropped',
  'running',
  'not received',
  'unknown',
  'absent',
  'no handler',
] as const;
export type EventResult = (typeof EVENT_RESULTS)[number];

const HANDLER_RESULT = s.object({
  /** The name that is safe to show, which the `handlers` commands accept. */
  name: s.text,
  result: s.oneOf(EVENT_RESULTS),
  reason: s.optional(s.text),
  /** True if no filter of the handler names the event, so that the handler may have ignored it. */
  unfiltered: s.flag,
});
export type HandlerResult = s.Infer<typeof HANDLER_RESULT>;

const OUTCOME_FIELDS = {
  /** The worst result of the handlers. */
  result: s.oneOf(EVENT_RESULTS),
  /** False while the result may still change. */
  final: s.flag,
  reason: s.optional(s.text),
  /** The time from the event's arrival until the last handler had finished. */
  duration_ms: s.optional(s.number),
  handlers: s.list(HANDLER_RESULT),
};
export const EVENT_OUTCOME = s.object(OUTCOME_FIELDS);
export type EventOutcome = s.Infer<typeof EVENT_OUTCOME>;

const MEMBER_RESULT = s.object({ name: s.text, ...OUTCOME_FIELDS });
export type MemberResult = s.Infer<typeof MEMBER_RESULT>;

export const EVENT_SEND_REQUEST = s.request({
  name: s.text,
  /** In base64. */
  payload: s.optional(s.text),
  /** Distinguishes an empty payload from none. */
  hasPayload: s.optional(s.flag),
  coalesce: s.flag,
  timeoutMs: s.duration,
});
export type EventSendRequest = s.Infer<typeof EVENT_SEND_REQUEST>;

export const EVENT_REPORT = s.object({
  /** Identifies the wait in `event-results`. */
  id: s.text,
  ltime: s.number,
  /** True if every result is final, or the timeout has passed. */
  finished: s.flag,
  members: s.list(MEMBER_RESULT),
});
export type EventReport = s.Infer<typeof EVENT_REPORT>;

/** 1 if the event has certainly failed, 2 if some member may lack it, and otherwise 0. */
export function exitCodeOf(members: readonly Pick<MemberResult, 'result'>[]): 0 | 1 | 2 {
  const results = members.map(({ result }) => result).filter((result) => result !== 'no handler');
  if (results.length === 0 || results.includes('failed') || results.includes('dropped')) return 1;
  return results.every((result) => result === 'succeeded') ? 0 : 2;
}
