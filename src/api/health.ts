import type { MemberStatus } from '../events/event.ts';

/** What an agent says of itself and of the members; `reeve health -json` and the HTTP server print these shapes. */

/** Something that a person should know of. */
export interface HealthProblem {
  /** One word or two for programs, such as `peers` or `renderer`. */
  readonly what: string;
  /** `critical`: the agent does not do its work. */
  readonly severity: 'warning' | 'critical';
  /** One plain sentence, without a full stop. */
  readonly text: string;
  /** What to do or to look at. */
  readonly next: string;
}

/** How an agent is. */
export interface HealthRecord {
  readonly node: string;
  /** The worst of its problems. */
  readonly status: 'ok' | 'warning' | 'critical';
  /** False when only a restart helps. */
  readonly live: boolean;
  /** False while the node is no member that others can rely on. */
  readonly ready: boolean;
  /** Lifeguard's: 0 is well, higher values mean that this node is too slow to judge others. */
  readonly score: number;
  readonly problems: readonly HealthProblem[];
}

/** One member as this node sees it. */
export interface MemberRecord {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly status: MemberStatus;
  /** Since when it has this status; ISO 8601. Absent where that is not known. */
  readonly since?: string;
  /** Who told this node of it. */
  readonly reported_by?: string;
  readonly tags: Readonly<Record<string, string>>;
  /** `reeve 0.2.0`; empty for other programs. */
  readonly agent: string;
  readonly self: boolean;
  /** Estimated round trip from this node, in milliseconds. */
  readonly rtt_ms?: number;
  /** Where it is on a plane whose unit is a millisecond of round trip. */
  readonly position?: readonly [x: number, y: number];
}

/** Every known member. */
export interface MemberListRecord {
  /** The node that tells. */
  readonly node: string;
  /** ISO 8601. */
  readonly now: string;
  /** Why the list may be wrong. */
  readonly warnings: readonly string[];
  readonly members: readonly MemberRecord[];
}
