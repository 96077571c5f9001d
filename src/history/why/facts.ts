import type { HistoryEntry } from '../../api/history.ts';
import type { MemberStatus } from '../../events/event.ts';
import type { History } from '../reader.ts';

/** What an explanation goes by. */

/** A member as it is listed now. */
export interface KnownMember {
  readonly name: string;
  readonly status: MemberStatus;
  /** `IP:PORT`. */
  readonly address: string;
  readonly tags: ReadonlyMap<string, string>;
  /** Estimated round trip from this node, where it is known. */
  readonly rttMs?: number | undefined;
}

export interface WhyFacts {
  /** Who is asked about. */
  readonly node: string;
  /** This node. */
  readonly self: string;
  readonly now: Date;
  readonly members: readonly KnownMember[];
  readonly history: Pick<History, 'entries' | 'statusOf'>;
  /** What is wrong with this node's own network, in sentences. */
  readonly problems: readonly string[];
  /** What the port of a member that failed or left answers just now, where it was asked. */
  readonly port?: 'accepts' | 'refused' | 'silent' | undefined;
  /** The same of a second node of its name, where one was seen lately. */
  readonly rivalPort?: WhyFacts['port'];
}

/** The same, and what everybody needs of it. */
export interface WhyContext extends WhyFacts {
  readonly member: KnownMember | undefined;
  /** The entries about the member, oldest first. */
  readonly memberHistory: readonly HistoryEntry[];
}

/** What one look at a member brings to its explanation. */
export interface PartialExplanation {
  readonly verdict?: string;
  readonly sentences: readonly string[];
  readonly next: readonly string[];
}

export const timeOf = ({ at }: Pick<HistoryEntry, 'at'>): number => Date.parse(at);

/** For an agent that ended without a word. */
export const WHY_ENDED =
  "To see why it exited: journalctl -u reeve -n 50. If the log ends abruptly: journalctl -k | grep -i 'out of memory'";

/** For an agent that seems to run, and is no member. */
export function askThere(address: string): string {
  return `On ${hostOf(address)}: reeve health. It reports why that agent is isolated, such as a different encryption key`;
}

/** The address without its port. */
export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
}
