import type { OperationHandlers } from '../../api/operations.ts';
import type { ServiceInstance } from '../../api/services.ts';
import type { QueueUsage } from '../../base/queue-usage.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { JobCount } from '../../runtime/history/jobs.ts';
import type { History } from '../../runtime/history/reader.ts';

/**
 * The HTTP server reads from the agent through this interface, so that the server does not depend on the agent's code.
 */
export interface HttpBackend {
  readonly operations: OperationHandlers;
  readonly history: History;
  nodeMetrics(): NodeMetrics;
  /** All instances, including those of absent members. Undefined until the agent has those of its saved peers. */
  scrapeInstances(): Iterable<ServiceInstance> | undefined;
}

export interface NodeMetrics {
  readonly members: readonly MemberInfo[];
  /** Counter values since the agent started, by name. */
  readonly counters: ReadonlyMap<string, number>;
  /** Serf's statistics. */
  readonly stats: ReadonlyMap<string, string>;
  readonly loads: readonly QueueUsage[];
  readonly jobCounts: readonly JobCount[];
  /** True while a job keeps this host in maintenance mode. */
  readonly isDrained: boolean;
}
