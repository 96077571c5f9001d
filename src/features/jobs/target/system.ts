import type { JobRequest } from '../../../api/jobs.ts';
import type { JobSpec } from '../config.ts';
import type { RunningScript, ScriptEnd, SignatureVerdict, TargetScripts } from '../core/target/parts.ts';

export type StartedScript = RunningScript & { readonly done: Promise<ScriptEnd> };

/** Everything that a target needs from the operating system, apart from the platform. The simulator replaces it. */
export interface JobSystem extends Pick<TargetScripts, 'orphanOf' | 'discard'> {
  /** Starts a script and enforces its timeout. `done` rejects with `ERR_JOB_START` if the script cannot be started. */
  start(spec: JobSpec, request: JobRequest, input: Uint8Array): StartedScript;
  /** See `TargetScripts.adopt`. */
  adopt?(request: JobRequest): StartedScript | undefined;
  /** Deletes the files of the detached scripts that were not adopted. */
  sweep?(): void;
  /** Returns a value that changes with every boot of the host, or undefined if the system has no such value. */
  bootId(): string | undefined;
  /** Checks a signature against the `allowed_signers` file at `signersPath`. */
  verify(
    request: JobRequest,
    signature: string | undefined,
    signersPath: string,
    now: Date,
  ): Promise<SignatureVerdict>;
  /** Resolves to the reason why no run of the job can succeed now, such as a script that is not executable. */
  problemOf?(spec: JobSpec, now: Date): Promise<string | undefined>;
  /** Prepares for the next script, so that the script starts sooner. */
  prepare(): void;
  /** Shortens the grace period of `RunningScript.stop`, because the agent is stopping. */
  beginShutdown(): void;
  close(): void;
}
