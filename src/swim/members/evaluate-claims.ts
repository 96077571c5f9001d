import { equalBytes } from '../../base/bytes.ts';
import type { Millis } from '../../base/machine.ts';
import type { SwimMember, SwimStatus } from '../delegate.ts';
import type { AliveClaim, FailureClaim } from './claims.ts';
import { isLater } from './incarnation.ts';
import { isSameVersion } from './versions.ts';

/** How to handle a claim, according to the decision tables of memberlist.md 3.2–3.4. */
export type Verdict =
  | { readonly type: 'ignore'; readonly why: 'stale' | 'unknown' | 'already-known' | 'leaving' | 'echo' }
  /** Nodes at two addresses claim the same name. The node that had the name first keeps the name. */
  | { readonly type: 'conflict' }
  /** Another node confirms an existing suspicion. */
  | { readonly type: 'confirm' }
  /** The claim is a false statement about this node. Refute the claim with an incarnation higher than `above`. */
  | { readonly type: 'refute'; readonly above: number }
  | { readonly type: 'adopt'; readonly status: SwimStatus };

export interface LocalNode {
  readonly name: string;
  /** True once this node has begun to leave. A leaving node no longer refutes claims about itself. */
  readonly leaving: boolean;
  /**
   * How long a member must be dead before a node at another address may take over the member's name. 0 means that the
   * name is never taken over.
   */
  readonly reclaimMs: Millis;
}

const STALE = { type: 'ignore', why: 'stale' } as const;
const UNKNOWN = { type: 'ignore', why: 'unknown' } as const;
const ALREADY_KNOWN = { type: 'ignore', why: 'already-known' } as const;
const LEAVING = { type: 'ignore', why: 'leaving' } as const;
const ECHO = { type: 'ignore', why: 'echo' } as const;

/**
 * Evaluates an alive claim that passed the version, admission and address checks (memberlist.md 3.2 rows 1, 6–13). An
 * unknown member is treated as dead at incarnation 0 (row 6).
 */
export function evaluateAlive(
  claim: AliveClaim,
  known: SwimMember | undefined,
  local: LocalNode,
  now: Millis,
): Verdict {
  const { facts, incarnation } = claim;
  const isSelf = facts.name === local.name;
  if (isSelf && local.leaving) return LEAVING;
  if (known === undefined) return incarnation > 0 ? adopt('alive') : STALE;
  const moved = facts.port !== known.facts.port || !equalBytes(facts.addr, known.facts.addr);
  if (moved && !claim.bootstrap && !mayMove(known, local, now)) return { type: 'conflict' };
  if (!isSelf && !moved && !isLater(incarnation, known.incarnation)) return STALE;
  if (isSelf && isLater(known.incarnation, incarnation)) return STALE;
  if (!isSelf || claim.bootstrap) return adopt('alive');
  const sameFacts = equalBytes(facts.meta, known.facts.meta) && isSameVersion(facts.vsn, known.facts.vsn);
  if (incarnation === known.incarnation && sameFacts) return ECHO;
  return { type: 'refute', above: incarnation };
}

/** Evaluates a suspect claim (memberlist.md 3.3). `suspected` is true if the member's suspicion timer is running. */
export function evaluateSuspect(
  claim: FailureClaim,
  known: SwimMember | undefined,
  local: LocalNode,
  suspected: boolean,
): Verdict {
  if (known === undefined) return UNKNOWN;
  if (isLater(known.incarnation, claim.incarnation)) return STALE;
  if (suspected) return { type: 'confirm' };
  if (known.status !== 'alive') return ALREADY_KNOWN;
  if (claim.name === local.name) return { type: 'refute', above: claim.incarnation };
  return adopt('suspect');
}

/**
 * Evaluates a claim that a member is dead. A member that declares its own death counts as having left (memberlist.md
 * 3.4).
 */
export function evaluateDead(claim: FailureClaim, known: SwimMember | undefined, local: LocalNode): Verdict {
  if (known === undefined) return UNKNOWN;
  if (isLater(known.incarnation, claim.incarnation)) return STALE;
  if (known.status === 'dead' || known.status === 'left') return ALREADY_KNOWN;
  if (claim.name === local.name && !local.leaving) return { type: 'refute', above: claim.incarnation };
  return adopt(claim.name === claim.from ? 'left' : 'dead');
}

/**
 * True if a node at another address may take over the known member's name. That is the case if the member has left, or
 * if the member has been dead for long enough (memberlist.md 3.2 row 7b).
 */
function mayMove(known: SwimMember, local: LocalNode, now: Millis): boolean {
  if (known.status === 'left') return true;
  return known.status === 'dead' && local.reclaimMs > 0 && now - known.since > local.reclaimMs;
}

function adopt(status: SwimStatus): Verdict {
  return { type: 'adopt', status };
}
