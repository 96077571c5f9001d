import type { Deadlines } from '../../../../base/deadlines.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { JobReply, Run, SavedRun, Term } from '../messages.ts';
import type { CoordinatorParts } from './parts.ts';
import type { RequestQueue } from './request-queue.ts';

/** The state and the functions that the components of a `RunCoordinator` share. */
export interface RunContext {
  readonly parts: CoordinatorParts;
  readonly run: Run;
  /** The run's input in base64. Undefined if the run was taken over only to cancel it. */
  readonly input: string | undefined;
  readonly deadlines: Deadlines;
  readonly requests: RequestQueue;
  term(): Term;
  /**
   * Raises this coordinator's term above `sent`, unless the term is already higher. A member that stores the raised term
   * rejects the delayed requests that carry `sent`.
   */
  invalidate(sent: Term): void;
  /**
   * Checks the term in a member's reply, and ends the run if another coordinator has taken over. Returns false if the
   * run has ended for any reason, in which case the reply must be ignored.
   */
  continuesAfter(now: Millis, stored: Term | undefined): boolean;
  /** Applies what a member has stored and this coordinator may lack: the balancers, a cancellation or the run's end. */
  recall(reply: JobReply<'job-store'>): void;
}

/** Why a run stops before every target has had its turn. */
export interface RunFailure {
  readonly reason: string;
  /** True if a target has executed a later run. */
  readonly isSuperseded?: boolean;
}

export interface SessionContext<Session = never> extends RunContext {
  /** The state with which this process began to coordinate the run. */
  readonly initial: SavedRun;
  /** True if the run was read from the disk, which may lack the latest starts. */
  isRestored(): boolean;
  /** If the run is stopping, returns the reason and whether running jobs must be terminated. Otherwise returns undefined. */
  stop(): { readonly reason: string; readonly kill: boolean } | undefined;
  /** Stops the run, regardless of `-max-failures`. */
  fail(failure: RunFailure): void;
  pollIntervalMs(): number;
  changed(session: Session): void;
  keepOutput(node: string, base64: string): void;
}
