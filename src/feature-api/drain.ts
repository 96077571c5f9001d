import type { Baseline, CheckSelection, DrainPeers, ReturnRules, RunningPrograms } from '../api/drain.ts';
import type { ChecksReport } from '../api/releases.ts';
import type { SpareAnswer, SpareQuestion } from '../api/serving.ts';
import type { Millis } from '../base/machine.ts';
import type { Unsaved } from '../system/platform/writer.ts';

/** After this time, a check that still fails affects only what it always affects, and no longer the whole host. */
export const MAX_CHECKS_WAIT_MS: Millis = 60_000;

export interface CheckState {
  readonly name: string;
  /** The names of the check's services, in lower case. Empty for a check of the whole host. */
  readonly services: readonly string[];
  readonly isFailing: boolean;
}

/** The maintenance mode that a job controls. */
export interface JobMaintenance {
  readonly isKeptByJob: boolean;
  readonly jobReason: string | undefined;
  /** During the maintenance of a shutdown, the checks that passed before it. */
  readonly shutdownChecks: readonly string[] | undefined;
  beginForJob(reason: string): Promise<Unsaved>;
  endForJob(): Promise<Unsaved>;
}

/** What a coordinator has learned about the members that may send traffic to the run's targets. */
export interface DrainSurvey {
  readonly peers: DrainPeers;
  /** Warnings for the operator, such as the names of members that could not be asked. */
  readonly notes: string[];
}

export interface WaitOptions {
  readonly timeoutMs: number;
  /** Cancels the wait. The promise then rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** Receives a phrase such as `waiting for lb1: renderer 'haproxy' is on hold` whenever the cause of the wait changes. */
  readonly onWaiting?: ((text: string) => void) | undefined;
}

export interface DrainOptions extends WaitOptions {
  /** The time that open connections get to finish after every balancer has confirmed the drain (`drain_wait`). */
  readonly extraWaitMs: number;
  /** The duties that the host held before the drain, possibly under an earlier agent process. */
  readonly duties?: readonly string[] | undefined;
  /** True if the host will reboot, and every duty must keep a majority of its voters meanwhile. */
  readonly sparesVoters?: boolean;
}

/** What this host's balancers have said about it. */
export interface ServingView {
  /** Adds their answers to the result of the selected checks. */
  combine(own: ChecksReport, selection: CheckSelection): ChecksReport;
  /** Describes each of this host's pools in which a server gets requests without declaring the job. */
  otherServers(job: string): readonly string[];
}

/** Asks this host's balancers whether it is serving. No method rejects, or takes much longer than 2 s. */
export interface ServingService {
  /** @param maxAgeMs a probe that has begun longer ago does not count */
  view(jobs: readonly string[], maxAgeMs?: Millis): Promise<ServingView>;
  /** The latest answers, unless they are old. */
  readonly lastView: ServingView;
  askSpare(question: SpareQuestion): Promise<SpareAnswer>;
}

/** Takes this host out of service for a job, and returns the host to service afterwards. */
export interface DrainService {
  /**
   * Finds the balancers of the cluster. Calls with the same signal belong to one run. Across those calls, each member
   * is asked only once. An `inherited` balancer stays in the result unless it answers that it is not a balancer.
   * Rejects only if the signal is aborted.
   */
  survey(signal: AbortSignal, inherited?: DrainPeers): Promise<DrainSurvey>;
  /** Rejects with `ERR_JOB_TARGETS` if the agent is down on a balancer that lists one of the targets. */
  requireBalancers(targets: readonly string[]): Promise<void>;
  /** Returns the state of this host that the later steps need. Call it before `enter`, with the names from `-service`. */
  baseline(services: readonly string[]): Baseline;
  /**
   * Turns maintenance mode on, and waits until that is on disk. Rejects with `ERR_JOB_STORE` if the write fails. The call
   * is idempotent, and does not change maintenance that an operator has started.
   */
  enter(runId: string, job: string): Promise<void>;
  /**
   * Ends maintenance that a job has started. Maintenance that an operator has started continues. A failed write is retried.
   * @param nextReason if given, the maintenance continues with this reason
   */
  leave(nextReason?: string): Promise<void>;
  /** True while a job keeps this host in maintenance mode. The value survives a restart of the agent. */
  readonly isDrained: boolean;
  /** True if this run is the last one that has drained this host, and the host is still drained. */
  isDrainedFor(runId: string, job: string): boolean;
  /**
   * Resolves when no balancer sends new requests to this host, its duties have moved, and the DNS TTL and `extraWaitMs`
   * have passed. `timeoutMs` limits only the wait for the balancers and the duties. Rejects with `ERR_DRAIN`, whose message
   * names the balancer or the duty. The result lists the programs that must run again after the job.
   */
  awaitDrained(peers: DrainPeers, options: DrainOptions): Promise<RunningPrograms>;
  /**
   * Resolves when the balancers have put this host back in service. Resolves with a note for the operator if the host
   * stays in maintenance mode. Rejects with `ERR_DRAIN`, or with `ERR_JOB_CHECKS` if a balancer can no longer use the host.
   * The host is then drained again.
   */
  awaitReturned(peers: DrainPeers, options: WaitOptions & ReturnRules): Promise<string | undefined>;
  /**
   * Probes the checks, and resolves when the selected ones pass. Earlier results do not count. Resolves with a note
   * for the operator if no check is selected. Rejects with `ERR_JOB_CHECKS`.
   */
  awaitChecks(options: WaitOptions & CheckSelection): Promise<string | undefined>;
}
