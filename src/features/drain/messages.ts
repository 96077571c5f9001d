import * as s from '../../api/schema.ts';
import { PORT_CHECK } from '../../api/serving.ts';
import type { Send } from '../../system/platform/ask.ts';

/** The requests of a drain on the direct channel (docs/protocol/jobs.md 9). Every member answers them at once. */
export const DRAIN_MESSAGES = {
  /** A coordinator, or a host that shuts down, asks whether the member must confirm drains. */
  'drain-survey': {
    request: s.object({}),
    reply: s.object({ isBalancer: s.flag, listsSender: s.flag, dnsTtlMs: s.duration }),
  },
  /**
   * A target asks whether the member has applied the target's maintenance state. `maint` is the value of the target's
   * maintenance tag, and is empty if the target has left maintenance mode. A reply without an `obstacle` is a
   * confirmation, which may have a `warning` for the operator. `isFinal` marks an obstacle that waiting cannot remove.
   * `addresses` are all of the target's own, and `ports` are the fixed ports to which the member sends it requests.
   */
  'drain-confirm': {
    request: s.object({ maint: s.text, addresses: s.texts }),
    reply: s.object({
      obstacle: s.optional(s.text),
      isFinal: s.optional(s.flag),
      warning: s.optional(s.text),
      ports: s.optional(s.list(s.count)),
      dnsTtlMs: s.duration,
    }),
  },
  /**
   * After `maint on`, asks which guards keep `node`, or only its `service`, listed. `isPending` means that the member has not
   * seen the maintenance yet.
   */
  'drain-kept': {
    request: s.object({ node: s.text, service: s.text }),
    reply: s.object({ isPending: s.flag, kept: s.list(s.object({ label: s.text, guard: s.text })) }),
  },
  /** A balancer notifies a member when it begins or ceases to select that member. Maintenance causes no notice. */
  'drain-listing': {
    request: s.object({ lists: s.flag }),
    reply: s.object({ checks: s.optional(s.list(PORT_CHECK)) }),
  },
  /** A coordinator that misses a member asks a target for the balancers that have reported that they list it. */
  'drain-balancers': { request: s.object({}), reply: s.object({ balancers: s.texts }) },
  /** A balancer whose agent stops outside maintenance mode notifies each member that it still lists. */
  'drain-stopping': { request: s.object({}), reply: s.object({}) },
} as const;

type DrainTopic = keyof typeof DRAIN_MESSAGES;
export type DrainReply<T extends DrainTopic> = s.Infer<(typeof DRAIN_MESSAGES)[T]['reply']>;
export type SendDrainRequest = Send<typeof DRAIN_MESSAGES>;
