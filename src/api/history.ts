import { MEMBER_RECORD } from './health.ts';
import * as s from './schema.ts';

/** What an agent remembers of its cluster; `reeve history -json` prints these shapes. */

/** The kinds of entries. Members have an entry each, however many changed at once. */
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

/** How it is known that a member is gone. `told`: another member said so; `silent`: it was asked then, and gave no answer. */
const PROOFS = ['timeout', 'process-gone', 'silent', 'told', 'force-leave'] as const;

/** Something that this node saw or did. */
export const HISTORY_ENTRY = s.object({
  /** Counts up, also over restarts. */
  id: s.count,
  at: s.time,
  type: s.oneOf(HISTORY_TYPES),
  /** The member it is about. */
  node: s.optional(s.text),
  /** Who told, accused or asked. */
  by: s.optional(s.text),
  /** Of an event, a query, a handler or a renderer. */
  name: s.optional(s.text),
  /** For people: a phrase on one line. */
  text: s.optional(s.text),
  /** Of `failed` and `leave`. */
  proof: s.optional(s.oneOf(PROOFS)),
  /** Of `failed`: how many others confirmed the suspicion, and how long it lasted; of `stalled`: how long nothing ran. */
  confirmations: s.optional(s.count),
  tookMs: s.optional(s.number),
  /** Of `suspect` and `confirm` by this node: others asked to ping the member, and how many said that they got no answer. */
  asked: s.optional(s.count),
  unreached: s.optional(s.count),
  /** What came of a TCP connection to it, if one was tried. */
  tcp: s.optional(s.oneOf(['refused', 'silent'])),
  /** The ping could not leave this host. */
  unsent: s.optional(s.flag),
  /** `IP:PORT` of `join`, of `update` when it changed, and of the other node of a `conflict`. */
  address: s.optional(s.text),
  /** Of `join` and `update`: the new ones. */
  tags: s.optional(s.map(s.text)),
  /** Of `update`: names of the tags that changed. */
  changed: s.optional(s.texts),
  /** Of a run of a handler or renderer. */
  ok: s.optional(s.flag),
  exit: s.optional(s.text),
  duration_ms: s.optional(s.number),
  /** What it ran on, in Serf's words. */
  event: s.optional(s.text),
  /** Bytes of the payload of an event or query. */
  size: s.optional(s.count),
});
export type HistoryEntry = s.Infer<typeof HISTORY_ENTRY>;

/** Why a member has the status it has, in plain words. */
const EXPLANATION_FIELDS = {
  /** One sentence. */
  verdict: s.text,
  /** What was seen, in the order it happened. */
  sentences: s.texts,
  /** What to look at, the most likely first. */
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
  /** Why it may be out of date: problems of this node's own network. */
  warnings: s.texts,
  /** As in `History`. */
  first: s.count,
  last: s.count,
  entries: s.list(HISTORY_ENTRY),
});
export type HistoryPage = s.Infer<typeof HISTORY_PAGE>;

/** All about one member: `GET v1/members/NAME`. */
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
