import type { RunSummary } from '../../../../api/jobs.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import { isBefore, type Ledger, type MemberState, type Run, type Term, withOrigin } from '../messages.ts';
import type { ClusterParts } from './parts.ts';
import { MAX_OPEN_REQUESTS, RequestQueue } from './request-queue.ts';
import { laterLedger } from './witnesses.ts';

/** What the reachable members know about a run. */
export interface Findings {
  /** The copy of the run that was stored with the latest term. */
  readonly run: Run;
  /** The latest term that any member has stored. */
  readonly term: Term;
  readonly ledger: Ledger | undefined;
  /** The final summary, if the run has ended in the latest term. */
  readonly summary?: RunSummary | undefined;
  /** The state of each member that has answered, without its output. */
  readonly states: ReadonlyMap<string, MemberState>;
}

/**
 * Fetches a run's state from this member, and from the run's targets and witnesses that are alive. Changes nothing.
 *
 * @param known any copy of the run, with the term in which that copy was stored
 */
export function inspectRun(
  now: Millis,
  cluster: ClusterParts,
  known: { readonly run: Run; readonly term: Term },
  done: (now: Millis, findings: Findings) => void,
): void {
  const { id, targets } = known.run.plan.request;
  const states = new Map<string, MemberState>();
  const asked = new Set<string>();
  let { run, term } = known;
  let runTerm = term;
  let ledger: Ledger | undefined;
  let summary: RunSummary | undefined;
  const requests = new RequestQueue(cluster.send, MAX_OPEN_REQUESTS, (at) => {
    requests.flush(at);
    if (requests.isIdle) done(at, { run, term, ledger, summary, states });
  });
  const read = (member: string, isFull: boolean): void => {
    const key = `${isFull} ${member}`;
    if (asked.has(key) || (member !== cluster.self && cluster.member(member)?.status !== 'alive')) return;
    asked.add(key).add(`false ${member}`);
    requests.add(() =>
      // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: a reply updates term, summary and run together
      requests.send(member, 'job-read', { id, want: isFull ? ['run', 'ledger'] : [] }, (_at, reply) => {
        if (reply instanceof CodedError) return;
        const { output: _output, ...state } = reply.state;
        states.set(member, state);
        if (reply.ledger?.states.length === targets.length) ledger = laterLedger(ledger, reply.ledger);
        if (state.term === undefined) return;
        if (isBefore(term, state.term)) {
          term = state.term;
          summary = undefined;
          // A later coordinator may have changed the round or the witnesses.
          read(member, true);
        }
        if (!isBefore(state.term, term)) summary ??= reply.summary;
        if (reply.run?.plan.request.id !== id) return;
        run = withOrigin(run, reply.run);
        if (!isBefore(runTerm, state.term)) return;
        run = withOrigin(reply.run, run);
        runTerm = state.term;
        for (const witness of run.witnesses) read(witness, true);
      }),
    );
  };
  for (const witness of run.witnesses) read(witness, true);
  for (const member of [cluster.self, ...targets]) read(member, false);
  requests.flush(now);
}
