import { resolve as absolute } from 'node:path';
import type { HealthProblem } from '../../api/health.ts';
import type { ReloadRecord } from '../../api/reload.ts';
import { CodedError } from '../../base/errors.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { AgentConfig } from '../config/config.ts';

export type ReloadOutcome = ReloadRecord | CodedError;

interface Drift {
  readonly paths: readonly string[];
  readonly onDisk?: AgentConfig;
  refresh(): Promise<void>;
  problems(): readonly HealthProblem[];
}

/**
 * Passes `reeve reload` to the agent's main loop, which performs one reload at a time. All requests that wait share the
 * next reload, so every reply belongs to a reload that read the files after the request arrived.
 */
export class ReloadRequests implements Feature {
  readonly operations = { reload: (): Promise<ReloadRecord> => this.#request() };
  #next: { readonly outcome: Promise<ReloadOutcome>; settle(outcome: ReloadOutcome): void } | undefined;
  #wake: () => void = () => undefined;
  #refusal: CodedError | undefined;
  #hasFailed = false;
  #drift: Drift | undefined;

  /** The files and directories that a reload reads. */
  get paths(): string[] {
    return (this.#drift?.paths ?? []).map((path) => absolute(path));
  }

  /** The configuration that the next start would read. Undefined while the agent starts. */
  get onDisk(): AgentConfig | undefined {
    return this.#drift?.onDisk;
  }

  get isPending(): boolean {
    return this.#next !== undefined;
  }

  /** Resolves as soon as a request is pending. Only the latest call is woken. */
  arrived(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.isPending) resolve();
    });
  }

  /** Runs a reload, whatever has caused it, and answers the requests that arrived before it began. */
  async serve(reload: () => Promise<ReloadOutcome>): Promise<void> {
    const waiting = this.#next;
    this.#next = undefined;
    const outcome = await reload();
    this.#hasFailed = outcome instanceof CodedError;
    waiting?.settle(outcome);
  }

  /** Refuses the pending request and all later ones, because the main loop has ended. */
  close(reason: string): void {
    this.#refusal ??= new CodedError('ERR_RELOAD', reason);
    this.#next?.settle(this.#refusal);
    this.#next = undefined;
  }

  async release(): Promise<void> {
    this.close('the agent is stopping; it reads the configuration when it starts again');
  }

  /** Also reports changes on disk for which no reload was attempted. */
  watch(drift: Drift): void {
    this.#drift = drift;
  }

  async refreshProblems(): Promise<void> {
    await this.#drift?.refresh();
  }

  /** The reason is omitted, because it may quote the configuration. */
  problems(): readonly HealthProblem[] {
    if (!this.#hasFailed) return this.#drift?.problems() ?? [];
    const text = 'the last reload failed, so the configuration on disk is not in effect';
    const next = "run 'reeve reload' to see the reason, fix the configuration, and reload again";
    return [{ what: 'reload', severity: 'warning', text, next }];
  }

  async #request(): Promise<ReloadRecord> {
    if (this.#refusal !== undefined) throw this.#refusal;
    if (this.#next === undefined) {
      const { promise: outcome, resolve: settle } = Promise.withResolvers<ReloadOutcome>();
      this.#next = { outcome, settle };
      this.#wake();
    }
    const outcome = await this.#next.outcome;
    if (outcome instanceof CodedError) throw outcome;
    return outcome;
  }
}
