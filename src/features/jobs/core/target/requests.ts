// Handles `job-store` and `job-abort`. The handler of `job-start` also uses the helper functions in this file.

import { RUN_ID } from '../../../../api/jobs.ts';
import { ownBuffer } from '../../../../base/bytes.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import {
  isBefore,
  isSupersededBy,
  type JobMessage,
  type JobReply,
  type Ledger,
  type MemberState,
  type Term,
} from '../messages.ts';
import { laterRun, type Occupant, requestProblem, reuseProblem } from './admission.ts';
import { REVISION_STEP } from './attempt-writer.ts';
import type { Execution } from './execution.ts';
import type { TargetParts } from './parts.ts';
import type { RunFiles, StoredRun } from './run-records.ts';
import type { RunTable } from './run-table.ts';

/** Receives the answer to a request. An error means that the request may or may not have taken effect. */
export type Reply<T> = (answer: T | CodedError) => void;

export interface RequestContext {
  readonly parts: TargetParts;
  readonly table: RunTable;
  readonly executions: Map<string, Execution>;
  readonly storeProblem: string | undefined;
  stateOf(now: Millis, id: string): MemberState;
  /** Returns the runs that occupy this host. */
  occupants(): readonly Occupant[];
  /** Returns the reason why the agent accepts no runs at present. */
  closedReason(now: Millis): string | undefined;
}

/** Gives a request exclusive access to a run until the request is answered. */
export function withRun<T>(
  now: Millis,
  { table }: RequestContext,
  id: string,
  reply: Reply<T>,
  work: (now: Millis, answer: (now: Millis, answer: T | CodedError) => void) => void,
): void {
  // The ID is used as a file name, so it is validated before any other code uses it.
  if (!RUN_ID.test(id)) reply(rejection('the run ID is invalid'));
  else if (table.isOverloaded) reply(rejection('too many job requests are waiting for the disk; try again'));
  else {
    table.exclusive(now, id, (at, release) =>
      work(at, (later, answer) => {
        reply(answer);
        release(later);
      }),
    );
  }
}

export function rejection(reason: string): CodedError {
  return new CodedError('ERR_JOB_REJECTED', reason);
}

/** Returns the reason why this member cannot store another run. */
export function capacityProblem({ table, storeProblem }: RequestContext, id: string): string | undefined {
  if (storeProblem !== undefined || !table.isFull || table.get(id) !== undefined) return storeProblem;
  return "the host cannot delete old runs from its state directory; see 'reeve health' on the host";
}

/**
 * Returns the stored run, updated to the request's term, or a new entry if the run is unknown. A term from a new
 * coordinator reopens a run that had ended.
 */
export function fenced(known: StoredRun | undefined, id: string, term: Term): StoredRun {
  if (known === undefined) return { id, order: 0, term, hasInput: false, revision: 0 };
  if (!isBefore(known.term, term)) return known;
  if (!isSupersededBy(known.term, term)) return { ...known, term };
  const { summary: _summary, cancel: _cancel, ...reopened } = known;
  return { ...reopened, term };
}

/** Returns the input as a file to save, unless the input is empty or the store already has the input. */
export function inputFiles(stored: StoredRun, input: Uint8Array | undefined): RunFiles {
  return stored.hasInput || input === undefined || input.length === 0 ? {} : { input };
}

/**
 * Decodes input from a request. A strict decoder is not needed, because the result is compared with the input's digest.
 */
export const decodeInput = (base64: string): Uint8Array => ownBuffer(base64, 'base64');

export function storeRun(
  now: Millis,
  context: RequestContext,
  from: string,
  message: JobMessage<'job-store'>,
  reply: Reply<JobReply<'job-store'>>,
): void {
  const { parts, table, stateOf } = context;
  const { id, term } = message;
  withRun(now, context, id, reply, (at, answer) => {
    const answerState = (later: Millis, error?: CodedError): void => {
      const { ledger, summary, cancel, attempt } = table.get(id) ?? {};
      const stored = {
        ...(ledger && { ledger }),
        ...(summary && { summary }),
        ...(cancel && { cancel }),
        ...(attempt?.peers && { peers: attempt.peers }),
      };
      answer(later, error ?? { state: stateOf(later, id), ...stored });
    };
    const known = table.get(id);
    const isUnwanted = (!parts.hasJobs() && from !== parts.self) || table.pastState(id) !== undefined;
    if (known === undefined && isUnwanted) {
      // This member does not store the run. If the request carries a ledger, reply with an error, so that the
      // coordinator does not count the ledger as stored.
      answerState(
        at,
        message.ledger && rejection('the host does not store this run, and cannot be its witness'),
      );
    } else if (known !== undefined && isBefore(term, known.term)) answerState(at);
    else {
      const merged = mergeStore(fenced(known, id, term), message, capacityProblem(context, id));
      if (merged instanceof CodedError) answerState(at, merged);
      else if (JSON.stringify(merged.next) === JSON.stringify(known) && parts.store.isSaved(id))
        answerState(at);
      else table.save(merged.next, merged.files, answerState);
    }
  });
}

function mergeStore(
  stored: StoredRun,
  { id, run: offered, input: base64, ledger, summary, cancel }: JobMessage<'job-store'>,
  capacity: string | undefined,
): { readonly next: StoredRun; readonly files: RunFiles } | CodedError {
  const request = (offered ?? stored.run)?.plan.request;
  const input = base64 === undefined || request === undefined ? undefined : decodeInput(base64);
  const problem = capacity ?? (request && (reuseProblem(stored, request) ?? requestProblem(request, input)));
  if (problem !== undefined) return rejection(problem);
  if ((request?.id ?? id) !== id || (summary?.id ?? id) !== id)
    return rejection('the request has two run IDs');
  const files = inputFiles(stored, input);
  const next: StoredRun = {
    ...stored,
    hasInput: stored.hasInput || files.input !== undefined,
    ...(offered !== undefined && { run: laterRun(stored.run, offered) }),
    ...(ledger !== undefined && isLater(ledger, stored.ledger) && { ledger }),
    ...(summary !== undefined && { summary }),
    ...(cancel !== undefined && stored.cancel !== 'kill' && { cancel }),
  };
  return { next, files };
}

function isLater(ledger: Ledger, stored: Ledger | undefined): boolean {
  if (stored === undefined || isBefore(stored.term, ledger.term)) return true;
  return !isBefore(ledger.term, stored.term) && ledger.sequence > stored.sequence;
}

/** An abort decides every round of its term. */
const ABORTED_ROUND = Number.MAX_SAFE_INTEGER;

/** True if the run has been aborted since the target last accepted it. */
export const wasAborted = ({ decided }: StoredRun): boolean => decided?.round === ABORTED_ROUND;

export function abortRun(
  now: Millis,
  context: RequestContext,
  { id, term, kill }: JobMessage<'job-abort'>,
  reply: Reply<MemberState>,
): void {
  const { parts, table, executions, stateOf } = context;
  withRun(now, context, id, reply, (at, answer) => {
    const known = table.get(id);
    const cannotStart =
      !parts.hasJobs() || table.pastState(id) !== undefined || capacityProblem(context, id) !== undefined;
    if (known === undefined ? cannotStart : isBefore(term, known.term)) {
      answer(at, stateOf(at, id));
      return;
    }
    executions.get(id)?.abort(at, kill);
    if (kill && known?.attempt?.isInterrupted === true) parts.scripts.orphanOf(id)?.stop();
    const stored = fenced(known, id, term);
    const isUntouched = stored.attempt === undefined && stored.refusal === undefined;
    const next: StoredRun = {
      ...stored,
      decided: { term, round: ABORTED_ROUND },
      ...(isUntouched && {
        refusal: { state: 'not-started', reason: 'the run was cancelled' },
        revision: stored.revision + REVISION_STEP,
      }),
    };
    table.record(next, {}, (later) => answer(later, stateOf(later, id)));
  });
}
