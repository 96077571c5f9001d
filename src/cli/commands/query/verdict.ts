// Decides whether a query without -strict has succeeded.

import { isQueryProblem, type QueryResult } from '../../../base/requests.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { QueryOutcome } from './outcome.ts';

export interface Verdict {
  /** The members on which a handler has failed, or whose result is missing. */
  readonly unsuccessful: readonly string[];
  /** False if no handler can have succeeded. */
  readonly mayHaveRun: boolean;
}

export interface Targets {
  /** The targeted members, as they were listed before the query. */
  readonly members: readonly MemberInfo[];
  readonly isByName: boolean;
  /** False if the targets send no acknowledgements. */
  readonly requestAck: boolean;
}

/** As for `event -wait`, a member without a handler does not count. Neither does a member that never reports results. */
export function verdictOf(outcome: QueryOutcome, { members, isByName, requestAck }: Targets): Verdict {
  const { answers, acks, results } = outcome;
  // A member may have joined after the list was read.
  const missing = [...new Set([...outcome.missing, ...(results?.keys() ?? [])])];
  const listed = new Map(members.map((member) => [member.name, member]));
  const resultOf = (name: string): QueryResult => {
    const member = listed.get(name);
    const result = results?.get(name);
    if (result !== undefined) return result;
    // A Serf agent collects no results.
    if (results === undefined && member?.status === 'alive') return 'unreported';
    // The member is absent, which is expected of an ephemeral host.
    return !isByName && member !== undefined && isEphemeral(member) ? 'no handler' : 'incomplete';
  };
  const acknowledged = new Set(acks);
  const mayHaveRunOn = (name: string): boolean =>
    resultOf(name) === 'succeeded' ||
    (resultOf(name) === 'unreported' && (acknowledged.has(name) || !requestAck));
  return {
    unsuccessful: missing.filter((name) => isQueryProblem(resultOf(name))),
    mayHaveRun: answers.size > 0 || missing.some(mayHaveRunOn),
  };
}
