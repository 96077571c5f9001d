// Members store a run's cancellation and its final summary. If the coordinator crashes before it has saved either, its
// next process finds them there, and does not start the job on the targets that were reported as not started.

import type { DrainPeers } from '../../../../api/drain.ts';
import { isSupersededReason } from '../../../../api/earlier-texts.ts';
import type { JobMessage, JobReply, Run, SavedRun } from '../messages.ts';
import type { RunContext, RunFailure } from './context.ts';
import type { TargetSession } from './target-session.ts';

/** The number of members that store a cancellation. The witnesses are always among them. */
const MAX_CANCEL_COPIES = 5;
const MAX_INHERITED_BALANCERS = 5_000;

type Copy = Pick<JobMessage<'job-store'>, 'cancel' | 'summary'>;

export function sendCopies(context: RunContext, sessions: Iterable<TargetSession>, copy: Copy): void {
  const { run, requests } = context;
  const answered = [...sessions].flatMap(({ hasAnswered, node }) => (hasAnswered ? [node] : []));
  const targets =
    copy.summary === undefined ? answered.slice(0, MAX_CANCEL_COPIES - run.witnesses.length) : answered;
  for (const member of new Set([...targets, ...run.witnesses])) {
    requests.add(() =>
      requests.send(
        member,
        'job-store',
        { id: run.plan.request.id, term: context.term(), ...copy },
        () => {},
      ),
    );
  }
}

/** Adds the balancers that a target has received in the current round. A new round finds the balancers again. */
export function withStoredPeers(
  known: DrainPeers | undefined,
  { plan }: Run,
  { state, peers }: JobReply<'job-store'>,
): DrainPeers | undefined {
  if (peers === undefined || state.record?.round !== plan.request.round) return known;
  const { balancers, legacy, dnsTtlMs } = known ?? peers;
  return {
    balancers: [...new Set([...balancers, ...peers.balancers])].slice(0, MAX_INHERITED_BALANCERS),
    legacy: legacy || peers.legacy,
    dnsTtlMs: Math.max(dnsTtlMs, peers.dnsTtlMs),
  };
}

/** Returns the cancellation or the reason for the failure that a member has stored. */
export function storedStop({ cancel, summary }: JobReply<'job-store'>): {
  readonly cancel: SavedRun['cancel'];
  readonly failure: RunFailure | undefined;
} {
  const reason = summary?.reason ?? 'the job did not succeed on every target';
  return {
    cancel: cancel ?? (summary?.state === 'cancelled' ? 'stop' : undefined),
    failure: summary?.state === 'failed' ? { reason, isSuperseded: isSupersededReason(reason) } : undefined,
  };
}
