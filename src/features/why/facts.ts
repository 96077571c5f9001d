import type { HistoryEntry } from '../../api/history.ts';
import type { MemberStatus } from '../../events/event.ts';
import type { History } from '../../runtime/history/reader.ts';
import type { KeyEvidence } from '../../serf/stats.ts';

export interface KnownMember {
  readonly name: string;
  readonly status: MemberStatus;
  /** The member's gossip address, as `IP:PORT`. */
  readonly address: string;
  readonly tags: ReadonlyMap<string, string>;
  /** True if the member is stopped, or has not returned since this agent started. */
  readonly isAwaited?: boolean;
  /** Estimated round-trip time from this node, if known. */
  readonly rttMs?: number | undefined;
}

export interface WhyFacts {
  readonly node: string;
  readonly self: string;
  readonly now: Date;
  readonly members: readonly KnownMember[];
  readonly history: Pick<History, 'entries' | 'statusOf'>;
  /** Messages about problems with this node's own network. */
  readonly problems: readonly string[];
  /**
   * The result of the probe that was just sent to the port of a member that has failed or left. Absent if the port was
   * not probed.
   */
  readonly port?: 'accepts' | 'refused' | 'silent' | undefined;
  /** The result of probing the port of a second node with the same name, if such a node was seen recently. */
  readonly rivalPort?: WhyFacts['port'];
  /** True if the member itself reports a running node with its name, together with the advice. */
  readonly isNameClaimed?: boolean;
  readonly keys?: KeyEvidence;
  /** True if one of the member's services is not passing, or if `reeve status` has a problem for the member. */
  readonly hasProblems?: boolean;
}

/** The facts, plus derived values that all explanations use. */
export interface WhyContext extends WhyFacts {
  readonly member: KnownMember | undefined;
  /** The entries about the member, oldest first. */
  readonly memberHistory: readonly HistoryEntry[];
}

export interface PartialExplanation {
  readonly verdict?: string;
  readonly sentences: readonly string[];
  readonly next: readonly string[];
}

export const timeOf = ({ at }: Pick<HistoryEntry, 'at'>): number => Date.parse(at);

/** When a member failed or left. Undefined if this node did not observe that, and no peer has reported the time. */
export function departedAt({ at, since, unobserved }: HistoryEntry): string | undefined {
  return unobserved === true ? since : at;
}

/** Troubleshooting advice for an agent that exited unexpectedly. */
export const WHY_ENDED =
  "To see why the agent exited: journalctl -u reeve -n 50. If the log ends abruptly: journalctl -k | grep -i 'out of memory'";

/** Returns troubleshooting advice for an agent that seems to be running but is not a member. */
export function askThere(address: string): string {
  return `On ${hostOf(address)}: reeve health. The command reports why that agent is isolated, for example because it has a different encryption key`;
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
}
