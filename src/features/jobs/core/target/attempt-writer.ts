import type { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { Attempt, RunFiles, StoredRun } from './run-records.ts';
import type { RunTable } from './run-table.ts';

/**
 * The amount by which each saved change raises the revision. The revisions in between are used for changes that are not
 * saved, such as a new reason for a wait.
 */
export const REVISION_STEP = 1_000;
/** The interval between attempts to save a state that may be published only when it is on disk. */
export const SAVE_RETRY_MS = 2_000;

/**
 * Called when a state has been published, which means that coordinators can read the state. `before` is the previous
 * published state.
 */
type Published = (now: Millis, attempt: Attempt, before: Attempt | undefined) => void;

/** Saves the states of one accepted run in order, and then publishes them. Each method handles a failed write differently. */
export class AttemptWriter {
  readonly #table: RunTable;
  readonly #id: string;
  readonly #published: Published;
  #pending = 0;
  #retry: { readonly at: Millis; readonly attempt: Attempt; readonly deadline: Millis } | undefined;

  constructor(table: RunTable, id: string, published: Published) {
    this.#table = table;
    this.#id = id;
    this.#published = published;
  }

  /** True while a state is waiting to be published. */
  get isBusy(): boolean {
    return this.#pending > 0 || this.#retry !== undefined;
  }

  /** Saves the state, and publishes it even if the write fails. */
  record(now: Millis, attempt: Attempt, files: RunFiles = {}): void {
    this.#write(now, attempt, files, undefined);
  }

  /** Saves the state, and publishes it only if the write succeeds. Calls `failed` if the write fails. */
  require(now: Millis, attempt: Attempt, failed: (now: Millis, error: CodedError) => void): void {
    this.#write(now, attempt, {}, failed);
  }

  /** Retries until the state is on disk. After `deadline`, publishes the state in any case. */
  requireUntil(now: Millis, attempt: Attempt, deadline: Millis): void {
    const failed = (at: Millis): void => {
      this.#retry = { at: at + SAVE_RETRY_MS, attempt, deadline };
    };
    this.#write(now, attempt, {}, now < deadline ? failed : undefined);
  }

  nextDeadline(): Millis {
    return this.#retry?.at ?? Number.POSITIVE_INFINITY;
  }

  tick(now: Millis): void {
    const retry = this.#retry;
    if (retry === undefined || now < retry.at) return;
    this.#retry = undefined;
    this.requireUntil(now, retry.attempt, retry.deadline);
  }

  #write(
    now: Millis,
    attempt: Attempt,
    files: RunFiles,
    failed: ((now: Millis, error: CodedError) => void) | undefined,
  ): void {
    this.#pending += 1;
    this.#table.exclusive(now, this.#id, (_at, release) => {
      const stored = this.#table.get(this.#id) as StoredRun;
      const next = { ...stored, attempt, revision: stored.revision + REVISION_STEP };
      const saved = (at: Millis, error?: CodedError): void => {
        this.#pending -= 1;
        if (error === undefined) this.#published(at, attempt, stored.attempt);
        else failed?.(at, error);
        release(at);
      };
      if (failed === undefined) this.#table.record(next, files, saved);
      else this.#table.save(next, files, saved);
    });
  }
}
