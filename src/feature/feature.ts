import type { HealthProblem } from '../api/health.ts';
import type { OperationHandlers } from '../api/operations.ts';
import type { AgentSettings } from '../config/settings.ts';
import type { ClusterEvent, QueryEvent } from '../events/event.ts';

/** The hooks through which the agent drives a feature. `src/agent/features.ts` lists the features. */
export interface Feature {
  /** The feature's rows of `src/api/operations.ts`. */
  readonly operations: Partial<OperationHandlers>;
  /** Queries from other members, by name. The result is sent back as JSON; the function must not throw. */
  readonly queries?: Readonly<Record<string, (query: QueryEvent) => object | Promise<object>>>;
  /** Receives every event except the queries that a feature answers. */
  onEvent?(event: ClusterEvent): void;
  onMembersChanged?(): void;
  /** Rejects to refuse a reload before anything has changed. */
  prepareReload?(settings: AgentSettings): Promise<void>;
  reload?(settings: AgentSettings): Promise<void> | void;
  /** For `reeve health`. Unprivileged users read these, so they contain no command and no output. */
  problems?(): readonly HealthProblem[];
  /** For the metrics that SIGUSR1 prints. */
  counters?(): ReadonlyMap<string, number>;
  /** Hands work over to other members before the node leaves or stops. May be called twice. */
  release?(): Promise<void>;
  /** Stops without waiting for work in progress. Also called after a failed start, and may be called twice. */
  stop?(): Promise<void> | void;
}
