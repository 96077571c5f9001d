import type { OperationHandlers } from '../api/operations.ts';
import type { QueueUsage } from '../base/queue-usage.ts';
import type { MemberInfo } from '../events/event.ts';
import type { History } from '../history/reader.ts';

/** What the HTTP server needs from an agent; the agent supplies it, so the server knows no agent. */
export interface HttpBackend {
  readonly operations: OperationHandlers;
  readonly history: History;
  nodeMetrics(): NodeMetrics;
}

/** Figures of a node, for metrics. */
export interface NodeMetrics {
  readonly members: readonly MemberInfo[];
  /** Counts since the start, by name. */
  readonly counters: ReadonlyMap<string, number>;
  /** Serf's statistics. */
  readonly stats: ReadonlyMap<string, string>;
  readonly loads: readonly QueueUsage[];
}
