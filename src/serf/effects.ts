import type { Address, NetworkEffects, OperationId } from '../base/machine.ts';
import type { KeyReport } from '../base/requests.ts';
import type { ClusterEvent } from '../events/event.ts';
import type { JoinFailure } from '../swim/delegate.ts';

/** One answer to a query of ours. */
export interface QueryAnswer {
  readonly type: 'ack' | 'response';
  readonly from: string;
  /** null for an ack. */
  readonly payload: Uint8Array | null;
}

/** The sorted names of a query's targets, grouped by how they responded. */
export interface QueryTally {
  readonly answered: readonly string[];
  /** Acknowledged the query but did not respond. */
  readonly acknowledged: readonly string[];
  /** Neither acknowledged nor responded: live members that match the filters, and nodes addressed by name. */
  readonly silent: readonly string[];
}

/** Another member that uses our name; `votes` when the members decide who keeps it. */
export interface ConflictingMember {
  readonly address: Address;
  readonly votes: boolean;
}

/** How an operation of the Serf layer ended. */
export type Outcome =
  | {
      readonly type: 'joined';
      readonly contacted: number;
      readonly failures: readonly JoinFailure[];
      /** Another member that has our name, where the join met one. */
      readonly rival?: ConflictingMember;
    }
  /** A leave, force-leave or tag update whose broadcast was sent, or that had no peer to send it to. */
  | { readonly type: 'done' }
  /** A key operation that asked the cluster, or failed before it could. */
  | { readonly type: 'keys'; readonly report: KeyReport }
  /** The broadcast was still queued when its time was over. */
  | { readonly type: 'timeout' }
  /** The node was shut down first. */
  | { readonly type: 'aborted' };

/** All side effects of the Serf state machine. */
export interface SerfEffects extends NetworkEffects {
  publish(event: ClusterEvent): void;
  /** Ends a join, leave, force-leave, tag update or key operation exactly once. */
  settle(operation: OperationId, outcome: Outcome): void;
  /** Delivers an ack or response to a local query. `undefined` ends the query and comes with the tally. */
  answer(query: OperationId, answer: QueryAnswer | undefined, tally?: QueryTally): void;
  /** One snapshot line, without its newline. */
  record(line: string): void;
  /** The name-conflict vote was lost: the host must shut this node down without a leave. */
  evict(reason: string): void;
}
