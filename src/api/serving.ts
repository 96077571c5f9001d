// What a balancer reports about the servers in its pools (docs/protocol/serving.md).

import * as s from './schema.ts';

/**
 * From worst to best:
 * - `failing`: the balancer cannot use the server.
 * - `pending`: the probe has not ended yet.
 * - `starting`: the server answers, and HAProxy has yet to accept it.
 * - `unknown`: the probe fails, but has never passed in this pool, so it may be the wrong probe.
 * - `standby`: the server answers, and HAProxy's check selects other servers.
 */
export const SERVER_STATES = ['failing', 'pending', 'starting', 'unknown', 'standby', 'serving'] as const;
export type ServerState = (typeof SERVER_STATES)[number];

/** A member's own check of one port. A balancer repeats it at the listed address. */
export const PORT_CHECK = s.object({
  port: s.count,
  /** Absent for a TCP check, and for an HTTP check that needs credentials or a query. */
  http: s.optional(s.object({ path: s.text, host: s.text, isTls: s.flag, timeoutMs: s.duration })),
});
export type PortCheck = s.Infer<typeof PORT_CHECK>;

/** Asks whether `minimum` other servers can take a member's requests. */
export const SPARE_QUESTION = s.object({
  minimum: s.count,
  /** The members that the run has taken out of service. */
  except: s.texts,
  /** True if the drain moves a duty, so that a member whose checks fail may be about to take over. */
  hasStandbys: s.optional(s.flag),
});
export type SpareQuestion = s.Infer<typeof SPARE_QUESTION>;

export const SPARE_ANSWER = s.object({
  /** Why the member must not be drained now. */
  obstacle: s.optional(s.text),
  /** True if the obstacle is only a balancer that has not answered. */
  isUndecided: s.optional(s.flag),
});
export type SpareAnswer = s.Infer<typeof SPARE_ANSWER>;

const USAGE = s.object({ sentences: s.texts, isUnusable: s.flag });
export type UsageReport = s.Infer<typeof USAGE>;

/** `reeve why` asks a member what its balancers say about it. */
export const USAGE_MESSAGES = { 'drain-usage': { request: s.object({}), reply: USAGE } } as const;
