import { MEMBER_RECORD } from './health.ts';
import * as s from './schema.ts';

/** History records. `reeve history -json` prints these shapes. */

/** The entry types. Each member gets its own entry, even if many change at once. */
export const HISTORY_TYPES = [
  'start',
  'stop',
  'join',
  'leave',
  'failed',
  'update',
  'reap',
  'suspect',
  'confirm',
  'refute',
  'accused',
  'speaks',
  'conflict',
  'event',
  'query',
  'handler',
  'renderer',
  'hold',
  'release',
  'network',
  'network-ok',
  'stalled',
  'check',
  'maint',
  'duty',
] as const;
export type HistoryType = (typeof HISTORY_TYPES)[number];

/**
 * The evidence that a member is gone. `told`: another member reported it. `silent`: after such a report, this node
 * probed the member and got no answer.
 */
const PROOFS = ['timeout', 'process-gone', 'silent', 'told', 'force-leave'] as const;

/** Something that this node saw or did. */
export const HISTORY_ENTRY = s.object({
  /** Increases monotonically, including across restarts. */
  id: s.count,
  at: s.time,
  type: s.oneOf(HISTORY_TYPES),
  /** The member it is about. */
  node: s.optional(s.text),
  /** The member that reported, suspected or queried. */
  by: s.optional(s.text),
  /** The name of the event, query, handler or renderer. */
  name: s.optional(s.text),
  /** A human-readable, one-line description. */
  text: s.optional(s.text),
  /** Set for `failed` and `leave`. */
  proof: s.optional(s.oneOf(PROOFS)),
  /**
   * For `failed`: the number of confirmations and the duration of the suspicion. For `stalled`: the duration of the
   * stall.
   */
  confirmations: s.optional(s.count),
  tookMs: s.optional(s.number),
  /**
   * For this node's `suspect` and `confirm`: how many members were asked for an indirect ping, and how many reported no
   * answer.
   */
  asked: s.optional(s.count),
  unreached: s.optional(s.count),
  /** The result of the TCP connection attempt, if there was one. */
  tcp: s.optional(s.oneOf(['refused', 'silent'])),
  /** This host could not send the ping. */
  unsent: s.optional(s.flag),
  /** `IP:PORT`. Set for `join`, for an `update` that changed it, and for the other node in a `conflict`. */
  address: s.optional(s.text),
  /** For `join` and `update`: the new tags. */
  tags: s.optional(s.map(s.text)),
  /** For `update`: the names of the changed tags. */
  changed: s.optional(s.texts),
  /** For handler and renderer runs. */
  ok: s.optional(s.flag),
  exit: s.optional(s.text),
  duration_ms: s.optional(s.number),
  /** The event that triggered the run, in Serf's format. */
  event: s.optional(s.text),
  /** The payload size of an event or query, in bytes. */
  size: s.optional(s.count),
});
export type HistoryEntry = s.Infer<typeof HISTORY_ENTRY>;

/** A human-readable explanation of a member's status. */
const EXPLANATION_FIELDS = {
  /** One sentence. */
  verdict: s.text,
  /** Observations in chronological order. */
  sentences: s.texts,
  /** Troubleshooting steps, starting with the most likely cause. */
  next: s.texts,
};
const EXPLANATION = s.object(EXPLANATION_FIELDS);
export type Explanation = s.Infer<typeof EXPLANATION>;

/** The answer to `reeve why`. */
export const WHY_ANSWER = s.object({
  ...EXPLANATION_FIELDS,
  node: s.text,
  /** Null for a name that no member has. */
  status: s.nullable(s.text),
});
export type WhyAnswer = s.Infer<typeof WHY_ANSWER>;

/** The answer to `reeve history`. */
export const HISTORY_PAGE = s.object({
  /** Problems with this node's own network, which may make the history out of date. */
  warnings: s.texts,
  /** As in `History`. */
  first: s.count,
  last: s.count,
  entries: s.list(HISTORY_ENTRY),
});
export type HistoryPage = s.Infer<typeof HISTORY_PAGE>;

/** The response of `GET v1/members/NAME`. */
export const MEMBER_DETAIL = s.object({
  member: MEMBER_RECORD,
  why: EXPLANATION,
  /** Oldest first. */
  history: s.list(HISTORY_ENTRY),
});
export type MemberDetail = s.Infer<typeof MEMBER_DETAIL>;

/** `GET v1/events`. */
export const EVENT_LIST = s.object({
  /** As in `History`. */
  first: s.count,
  last: s.count,
  events: s.list(HISTORY_ENTRY),
});
export type EventList = s.Infer<typeof EVENT_LIST>;

/** Selects history entries. An absent field selects all of them. */
export const HISTORY_REQUEST = s.request({
  after: s.optional(s.count),
  /** In the format of an entry's `at`. */
  since: s.optional(s.text),
  until: s.optional(s.text),
  /** A regular expression, as for `members-filtered`. */
  node: s.optional(s.text),
  types: s.optional(s.texts),
  /** Keeps the newest. */
  limit: s.optional(s.count),
});
export type HistoryRequest = s.Infer<typeof HISTORY_REQUEST>;
