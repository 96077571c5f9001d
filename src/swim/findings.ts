// Observations about the health of members, recorded so that `reeve why` can explain failures.

import type { Millis } from '../base/machine.ts';

/** The details of a failed probe. */
export interface Unanswered {
  /** False when this host could not send the ping. */
  readonly sent: boolean;
  /** `asked` counts the relays that were asked to ping the member. `unreached` counts the relays that sent a nack. */
  readonly asked: number;
  readonly unreached: number;
  /**
   * The result of connecting to the pinged port over TCP, or undefined if no connection was attempted. A refused
   * connection means that the host is up.
   */
  readonly tcp: 'refused' | 'silent' | undefined;
}

/** How a member's failure was detected. */
export interface Death {
  /**
   * The evidence for the failure. `timeout` means that the member did not refute a suspicion in time. `process-gone`
   * means that the member's host refuses connections. `told` means that another member reported the failure. `silent`
   * means that another member reported the failure, and the failed member also did not answer this node.
   */
  readonly proof: 'timeout' | 'process-gone' | 'silent' | 'told';
  /** The member that detected the failure. */
  readonly by: string;
  /**
   * The number of members that confirmed the suspicion, and how long the suspicion lasted. Set only if this node
   * suspected the member before the failure.
   */
  readonly confirmations?: number;
  readonly tookMs?: Millis;
}

export type SwimFinding =
  | {
      readonly type: 'suspect' | 'confirm';
      readonly node: string;
      readonly by: string;
      /** Set if this node raised the suspicion. If unset, a peer reported the member as suspect or failed. */
      readonly unanswered?: Unanswered | undefined;
    }
  | { readonly type: 'refute'; readonly node: string }
  /** This process was stalled for `lateMs`, because the host is overloaded or the process or host was paused. */
  | { readonly type: 'stalled'; readonly lateMs: Millis }
  /** A member is considered dead, but its datagrams still arrive. */
  | { readonly type: 'speaks'; readonly node: string }
  /** A peer reported this node as suspect or dead, and this node refutes the claim. */
  | { readonly type: 'accused'; readonly by: string };

/**
 * A callback that receives findings as they occur. The callback must return immediately and must not call back into the
 * protocol.
 */
export type Findings<F> = (finding: F) => void;
