import type { OperationHandlers } from '../api/operations.ts';
import type { KeyReport, KeyRequest, QueryParams, QueryReply } from '../base/requests.ts';
import type { Coordinate } from '../coordinates/coordinate.ts';
import type { ClusterEvent, MemberInfo } from '../events/event.ts';
import type { BufferOptions } from '../events/subscription.ts';
import type { History } from '../history/reader.ts';

/** The interface that an agent implements for the RPC server, so that the server does not depend on the agent. */
export interface RpcBackend {
  /** Every known member, failed and left ones included, sorted by name. */
  members(): readonly MemberInfo[];
  /** Problems of this node's own network, in sentences. With any of them `members` may be out of date. */
  networkProblems(): readonly string[];
  /** Contacts each address; returns how many answered. Throws a CodedError with Serf's text when none did. */
  join(
    addresses: readonly string[],
    replay: boolean,
    /** True for an unprivileged client. Other joins do not wait for this one. */
    isUnprivileged: boolean,
    /** Called with problems that may still separate the agent from the nodes that answered. */
    onWarning?: (text: string) => void,
  ): Promise<number>;
  /** Resolves when the graceful leave is over; the agent shuts down after `afterLeave` is called. */
  leave(): Promise<void>;
  /** Called once the `leave` reply has been written; the agent may now shut down. */
  afterLeave(): void;
  forceLeave(node: string, prune: boolean): Promise<void>;
  /**
   * Waits briefly while the cluster is behind, then rejects. Rejects with Serf's messages if the event is too large.
   */
  userEvent(name: string, payload: Uint8Array | null, coalesce: boolean): Promise<void>;
  /** Starts a query; the iterable ends when the query does. Throws synchronously when it cannot start. */
  query(request: QueryParams): QueryRun;
  /** Answers a query event by its id. Throws a CodedError with Serf's texts. */
  respond(queryId: number, payload: Uint8Array): void;
  /** Replaces the configured tags as Serf does: minus `remove`, plus `set`. */
  updateTags(set: ReadonlyMap<string, string>, remove: readonly string[]): Promise<void>;
  /** Serf's `stats` groups (agent.md 3.5). */
  stats(): ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** Events after coalescing, from now on, the newest dropped for a slow reader; internal queries never appear. */
  events(options: BufferOptions<ClusterEvent>): AsyncIterable<ClusterEvent>;
  /** Log lines: first the backlog, then live ones; bounded, oldest dropped. Ends when `signal` aborts. */
  logs(options: BufferOptions<string>): AsyncIterable<string>;
  /** A Vivaldi coordinate, or undefined when the node is unknown. Throws when coordinates are disabled. */
  coordinate(node: string): Coordinate | undefined;
  /** Cluster-wide key operations. */
  keys(request: KeyRequest): Promise<KeyReport>;
  /** The cluster history as observed by this node. */
  readonly history: History;
  readonly operations: OperationHandlers;
}

/** A running query: its replies and, once it has ended, the nodes that did not respond. */
export interface QueryRun extends AsyncIterable<QueryReply> {
  readonly tally?: { readonly silent: readonly string[] } | undefined;
}
