import { type MemberStatus, VIEW_STATUSES } from '../events/event.ts';
import * as s from './schema.ts';

/** What an agent says of itself and of the members; `reeve health -json` and the HTTP server print these shapes. */

/** Something that a person should know of. */
const HEALTH_PROBLEM = s.object({
  /** One word or two for programs, such as `peers` or `renderer`. */
  what: s.text,
  /** `critical`: the agent does not do its work. */
  severity: s.oneOf(['warning', 'critical']),
  /** One plain sentence, without a full stop. */
  text: s.text,
  /** What to do or to look at. */
  next: s.text,
});
export type HealthProblem = s.Infer<typeof HEALTH_PROBLEM>;

/** How an agent is. */
export const HEALTH_RECORD = s.object({
  node: s.text,
  /** The worst of its problems. */
  status: s.oneOf(['ok', 'warning', 'critical']),
  /** False when only a restart helps. */
  live: s.flag,
  /** False while the node is no member that others can rely on. */
  ready: s.flag,
  /** Lifeguard's: 0 is well, higher values mean that this node is too slow to judge others. */
  score: s.count,
  problems: s.list(HEALTH_PROBLEM),
});
export type HealthRecord = s.Infer<typeof HEALTH_RECORD>;

/** One member as this node sees it. */
export const MEMBER_RECORD = s.object({
  name: s.text,
  address: s.text,
  port: s.count,
  status: s.oneOf<MemberStatus>(VIEW_STATUSES),
  /** Since when it has this status. Absent where that is not known. */
  since: s.optional(s.time),
  /** Who told this node of it. */
  reported_by: s.optional(s.text),
  tags: s.map(s.text),
  /** `reeve 0.2.0`; empty for other programs. */
  agent: s.text,
  self: s.flag,
  /** Estimated round trip from this node, in milliseconds. */
  rtt_ms: s.optional(s.number),
  /** Where it is on a plane whose unit is a millisecond of round trip. */
  position: s.optional(s.point),
});
export type MemberRecord = s.Infer<typeof MEMBER_RECORD>;

/** Every known member. */
export const MEMBER_LIST_RECORD = s.object({
  /** The node that tells. */
  node: s.text,
  now: s.time,
  /** Why the list may be wrong. */
  warnings: s.texts,
  members: s.list(MEMBER_RECORD),
});
export type MemberListRecord = s.Infer<typeof MEMBER_LIST_RECORD>;
