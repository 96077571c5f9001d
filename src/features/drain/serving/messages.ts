import * as s from '../../../api/schema.ts';
import { PORT_CHECK, SERVER_STATES, SPARE_QUESTION } from '../../../api/serving.ts';

export const MAX_PORT_CHECKS = 32;
export const MAX_POOLS = 64;

/** What a host has recorded at its last drain about a pool that could use it. */
export const EARLIER_USE = s.object({
  id: s.text,
  /** The number of servers that HAProxy accepted, if the host was one of them. */
  accepted: s.optional(s.count),
  /** The host's ports that the template sets. */
  fixedPorts: s.list(s.count),
});
export type EarlierUse = s.Infer<typeof EARLIER_USE>;

/** One member's state in one pool. If the member has several servers there, the worst one counts. */
const POOL_ANSWER = s.object({
  use: EARLIER_USE,
  label: s.text,
  state: s.oneOf(SERVER_STATES),
  /** False if the balancer means to send no requests: the member is not listed, is a backup, or is disabled. */
  isActive: s.flag,
  /** True if the probe passes, and only HAProxy's check fails. */
  isRejected: s.optional(s.flag),
  reason: s.optional(s.text),
  service: s.optional(s.text),
  /** Set if too few other servers are usable. It gives their number, and what is wrong with the rest. */
  shortage: s.optional(s.text),
  /** For each job in the question, the servers that get requests but do not declare that job. */
  others: s.optional(s.map(s.texts)),
});
export type PoolAnswer = s.Infer<typeof POOL_ANSWER>;

const QUESTION = s.object({
  checks: s.list(PORT_CHECK),
  earlier: s.list(EARLIER_USE),
  /** A probe that has begun longer ago does not count. */
  maxAgeMs: s.duration,
  /** True if the member waits to serve after a job, so that `health` does not report it yet. */
  isReturning: s.optional(s.flag),
  /** True just before a drain. */
  isDraining: s.optional(s.flag),
  spare: s.optional(SPARE_QUESTION),
  jobs: s.optional(s.texts),
});
export type ServingQuestion = s.Infer<typeof QUESTION>;

export const SERVING_MESSAGES = {
  /** A member asks a balancer whether it can use that member. `pools` is absent if it does not list the member as alive. */
  'drain-serving': { request: QUESTION, reply: s.object({ pools: s.optional(s.list(POOL_ANSWER)) }) },
} as const;
