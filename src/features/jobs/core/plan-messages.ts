import { KEY_PROBE, SELECTOR } from '../../../api/jobs.ts';
import * as s from '../../../api/schema.ts';

/** What a coordinator asks the targets while it plans a run (docs/protocol/jobs.md 9). */
export const PLAN_MESSAGES = {
  /**
   * A coordinator asks the owner of a duty which of its services have a check that the job's `checks` key omits. The reply
   * is empty if the job has no such key.
   */
  'drain-unlisted': { request: s.object({ job: s.text }), reply: s.object({ services: s.texts }) },
  /** A coordinator asks a target for the problems of a job that the plan warns about. */
  'drain-inspect': {
    request: s.object({ job: s.text, probe: s.optional(KEY_PROBE) }),
    reply: s.object({
      /** Why the target cannot run the job, or does not accept the probe's key. */
      problem: s.optional(s.text),
      lacksChecks: s.flag,
      hasUndeclaredReboot: s.flag,
      rebootsAtOnce: s.flag,
      lacksSigners: s.optional(s.flag),
      selector: s.optional(SELECTOR),
    }),
  },
} as const;

export type PlanReply<T extends keyof typeof PLAN_MESSAGES> = s.Infer<(typeof PLAN_MESSAGES)[T]['reply']>;
