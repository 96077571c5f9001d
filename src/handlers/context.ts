import type { Random } from '../base/random.ts';
import type { Clock } from '../system/platform/clock.ts';
import type { ProgramSelf } from '../system/scripts/environment.ts';
import type { LoopContext } from '../view-policy/loop.ts';
import type { ClusterView } from './member-events/ledger/types.ts';

/** The agent services that handlers depend on. */
export interface HandlerContext extends LoopContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly view: ClusterView;
  self(): ProgramSelf;
  /** Answers the query with this id. Throws a CodedError with Serf's error messages (agent.md 4.4). */
  respond(queryId: number, payload: Uint8Array): void;
}

/** The limits that handlers share, but a named handler has its own queue limit and timeout. All times are in milliseconds. */
export interface HandlerLimits {
  /**
   * The maximum number of events queued for one Serf entry. If the queue is full, the oldest event is dropped.
   * Serf applies backpressure and never drops events, so this limit is set higher than any realistic burst.
   */
  readonly queueLength: number;
  /** Maximum duration of a handler run before it is terminated; 0 means no timeout. */
  readonly timeoutMs: number;
  /** Delay between TERM and KILL. */
  readonly termGraceMs: number;
  /** How long a stopping agent waits for its handlers before the agent terminates those handlers. */
  readonly stopWaitMs: number;
  /** Delay between TERM and KILL when the agent must stop immediately. */
  readonly abortGraceMs: number;
  readonly responseBytes: number;
}

export const DEFAULT_HANDLER_LIMITS: HandlerLimits = {
  queueLength: 16_384,
  timeoutMs: 300_000,
  termGraceMs: 5_000,
  stopWaitMs: 5_000,
  abortGraceMs: 500,
  responseBytes: 1_024,
};
