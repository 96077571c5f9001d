import { hostPort, ipText } from '../base/address.ts';
import { assert } from '../base/assert.ts';
import { CodedError } from '../base/errors.ts';
import type { Address } from '../base/machine.ts';
import type { QueueUsage } from '../base/queue-usage.ts';
import { shuffle } from '../base/random.ts';
import type { KeyReport, KeyRequest, QueryParams } from '../base/requests.ts';
import type { Coordinate } from '../coordinates/coordinate.ts';
import type { SubscribeOptions } from '../events/bus.ts';
import type { ClusterEvent, MemberInfo } from '../events/event.ts';
import { parseEventFilter } from '../events/filter.ts';
import type { PreviousNode } from '../serf/config.ts';
import type { SerfState } from '../serf/context.ts';
import type { PeerHealth } from '../serf/stats.ts';
import type { JoinFailure, JoinTarget } from '../swim/delegate.ts';
import { sleep } from '../system/timers.ts';
import * as argument from './arguments.ts';
import type { ClusterOptions, EventsOptions } from './cluster-options.ts';
import { JoinFailures, type ReachReport } from './network/join-failures.ts';
import { joinError, nameTaken, resolveJoinEntries } from './network/resolve.ts';
import { type QueryReplies, SerfNode } from './node.ts';
import { checkOptions } from './option-checks.ts';
import { systemRandom } from './system.ts';

/** Events held for a reader of `events()` before the oldest go. */
const EVENT_CAPACITY = 1_024;

/** How long an event waits for the cluster to catch up, and the polling interval. */
const BACKPRESSURE_WAIT_MS = 2_000;
const BACKPRESSURE_POLL_MS = 10;

/** Addresses contacted at once by `reach`; the others have their turn another time. */
const MAX_CONCURRENT_REACHES = 64;

export interface JoinOptions {
  /** Also deliver user events from before; default false. */
  readonly replay?: boolean;
  /** Asked for by a user who may not do everything: other joins do not wait for it. Default false. */
  readonly isGuest?: boolean;
  /** Receives a description of each problem that may still separate this node from the nodes that answered. */
  readonly onWarning?: (text: string) => void;
}

/** What a query asks; everything but the name has a default. */
export type ClusterQuery = Pick<QueryParams, 'name'> & Partial<QueryParams>;

/**
 * One node of a Serf cluster. Methods throw, or reject with, a CodedError in Serf's words; after a broken invariant
 * every command is ERR_BROKEN. Ends with `shutdown`, with `await using`, or with the signal it was started with.
 */
export class Cluster {
  readonly #node: SerfNode;
  readonly #failures = new JoinFailures();

  /**
   * Binds and announces this node. Rejects with ERR_BIND when the address cannot be had, and with other codes for
   * settings that cannot work; nothing is left open then.
   */
  static async start(options: ClusterOptions): Promise<Cluster> {
    checkOptions(options);
    const node = new SerfNode(options);
    await node.start();
    return new Cluster(node);
  }

  private constructor(node: SerfNode) {
    this.#node = node;
  }

  /** Where this node listens. */
  get bindAddress(): Address {
    return this.#node.bindAddress;
  }

  /** Where this node is in its life. */
  get state(): SerfState {
    return this.#node.isClosing ? 'shutdown' : this.#node.serf.state;
  }

  /** Aborted when this node ends, however it ends. */
  get signal(): AbortSignal {
    return this.#node.signal;
  }

  /** Milliseconds a query runs that names no timeout. */
  get defaultQueryTimeoutMs(): number {
    return this.#node.serf.defaultQueryTimeoutMs;
  }

  /**
   * Contacts each address (`[name/]host[:port]`), one after another and one join at a time; resolves to how many
   * answered. Rejects with ERR_JOIN_FAILED when none did. With `replay`, older user events are delivered too.
   * `onWarning` is called before that when another member uses this node's name.
   */
  async join(addresses: readonly string[], options: JoinOptions = {}): Promise<number> {
    if (this.state !== 'alive') {
      throw new CodedError('ERR_NOT_ALIVE', "Serf can't Join after Leave or Shutdown");
    }
    const named = argument.texts('addresses', addresses);
    const { signal, bindAddress, lookup } = this.#node;
    const ignoreOld = options.replay !== true;
    const failures: JoinFailure[] = [];
    let contacted = 0;
    const contact = async (targets: readonly JoinTarget[]): Promise<void> => {
      const outcome = await this.#node.operate((now, serf, operation) =>
        serf.join(now, operation, targets, { ignoreOld, isGuest: options.isGuest }),
      );
      assert(outcome.type === 'joined', 'a join settles as joined');
      contacted += outcome.contacted;
      failures.push(...outcome.failures);
      this.#failures.tried(targets, outcome.failures);
      if (outcome.contacted > 0 && outcome.rival !== undefined)
        options.onWarning?.(nameTaken(this.localMember().name, outcome.rival));
    };
    const resolving = { defaultPort: bindAddress.port, signal, lookup };
    const entries = await resolveJoinEntries(named, resolving, contact);
    if (contacted === 0 && entries.length > 0) throw joinError(entries, failures);
    return contacted;
  }

  /**
   * Contacts, in parallel, those addresses (as for `join`) that have no live member. Other joins do not wait for it,
   * and failures are counted instead of logged. It is meant to be called repeatedly.
   */
  async reach(addresses: readonly string[]): Promise<ReachReport> {
    const { signal, bindAddress, serf, lookup } = this.#node;
    const missing: string[] = [];
    let contacted = 0;
    const contact = async (known: readonly JoinTarget[]): Promise<void> => {
      const live = serf.members().filter(({ status }) => status === 'alive');
      const places = new Set(live.map(({ addr, port }) => hostPort({ ip: ipText(addr) ?? '', port })));
      const absent = known.filter(({ address }) => !places.has(hostPort(address)));
      missing.push(...absent.map(({ label }) => label));
      shuffle(absent, systemRandom());
      const targets = absent.slice(0, MAX_CONCURRENT_REACHES);
      if (targets.length === 0) return;
      const outcome = await this.#node.operate((now, machine, operation) =>
        machine.reach(now, operation, targets),
      );
      assert(outcome.type === 'joined', 'reaching settles as joined');
      contacted += outcome.contacted;
      this.#failures.tried(targets, outcome.failures);
    };
    const resolving = { defaultPort: bindAddress.port, signal, lookup };
    const entries = await resolveJoinEntries(addresses, resolving, contact);
    return { missing: [...missing, ...entries.filter((entry) => typeof entry === 'string')], contacted };
  }

  /** Why addresses could not be joined, each as of its last attempt by `join` or `reach`. */
  joinFailures(): readonly JoinFailure[] {
    return this.#failures.latest();
  }

  /** Leaves gracefully, which takes a second or more. The node keeps answering until `shutdown`. */
  async leave(): Promise<void> {
    await this.#node.operate((now, serf, operation) => serf.leave(now, operation));
  }

  /** Declares that a failed member has left; with `prune` it is forgotten at once. */
  async forceLeave(name: string, options: { readonly prune?: boolean } = {}): Promise<void> {
    const prune = options.prune === true;
    const member = argument.text('name', name);
    const outcome = await this.#node.operate((now, serf, id) => serf.forceLeave(now, id, member, prune));
    if (outcome.type === 'timeout') {
      throw new CodedError('ERR_BROADCAST_TIMEOUT', 'timed out broadcasting node removal');
    }
  }

  /** Replaces this node's tags. Resolves when the change has been broadcast. */
  async setTags(map: ReadonlyMap<string, string>): Promise<void> {
    const tags = argument.tags('tags', map);
    const outcome = await this.#node.operate((now, serf, operation) => serf.setTags(now, operation, tags));
    if (outcome.type === 'timeout') {
      throw new CodedError('ERR_BROADCAST_TIMEOUT', 'timeout waiting for update broadcast');
    }
  }

  /** As `userEvent`, for many in a row: while the cluster is behind it waits, and rejects only after two seconds of that. */
  async pacedUserEvent(...event: Parameters<Cluster['userEvent']>): Promise<void> {
    const hasCapacity = (): boolean => this.#node.run((now, serf) => serf.canSendEvent(now));
    for (let ms = 0; ms < BACKPRESSURE_WAIT_MS && !hasCapacity(); ms += BACKPRESSURE_POLL_MS)
      await sleep(BACKPRESSURE_POLL_MS);
    this.userEvent(...event);
  }

  /**
   * Broadcasts a user event, which this node sees first. With `coalesce`, receivers may merge it with later ones. Throws
   * ERR_EVENT_SIZE, and ERR_EVENT_BACKLOG while the cluster has not read the last few hundred.
   */
  userEvent(
    name: string,
    payload: Uint8Array | null = null,
    options: { readonly coalesce?: boolean } = {},
  ): void {
    argument.text('name', name);
    if (payload !== null) argument.bytes('payload', payload);
    this.#node.run((now, serf) => serf.userEvent(now, name, payload, options.coalesce === true));
  }

  /**
   * Asks every member, or those the filters choose, this node included. The replies end at the deadline, earlier if
   * `until` says so, or when the node stops; then `tally` says who answered. Throws at once when it cannot start.
   */
  query(query: ClusterQuery): QueryReplies {
    return this.#node.query(argument.query(query));
  }

  /**
   * Installs, uses, removes or lists keys on every member. Resolves also when members refused or did not answer: the
   * report's `error` says so. Rejects with ERR_KEYS_BUSY when too many such operations wait.
   */
  async keys(asked: KeyRequest): Promise<KeyReport> {
    const request = argument.keyRequest(asked);
    const outcome = await this.#node.operate((now, serf, operation) => serf.keys(now, operation, request));
    assert(outcome.type === 'keys', 'a key operation settles as keys');
    return outcome.report;
  }

  /** Answers a query event by its id, once and before its deadline. */
  respond(queryId: number, payload: Uint8Array): void {
    this.#node.run((now, serf) => serf.respond(now, queryId, argument.bytes('payload', payload)));
  }

  /** Every known member, failed and left ones included, sorted by name. */
  members(): readonly MemberInfo[] {
    return this.#node.serf.members();
  }

  /** Early signs of trouble with peers, before any is declared failed. Times use the process's monotonic clock. */
  peerHealth(): PeerHealth {
    return this.#node.serf.peerHealth();
  }

  /** @deprecated Use `peerHealth`, which returns these fields and more. */
  company(): Pick<PeerHealth, 'heardAt' | 'suspects'> {
    const { heardAt, suspects } = this.peerHealth();
    return { heardAt, suspects };
  }

  /** Asks a member for a sign of life; `answered` is called once, or never. It must not call this node. */
  ping(name: string, answered: () => void): void {
    this.#node.run((now, serf) => serf.ping(now, argument.text('name', name), answered));
  }

  /** Members this node knew once, those last known alive first; empty without a snapshot. Worth trying when alone. */
  remembered(): readonly PreviousNode[] {
    return this.#node.remembered;
  }

  localMember(): MemberInfo {
    return this.#node.serf.localMember();
  }

  /**
   * Where a node is in round-trip space, by default this one; undefined before its first answer to a ping of ours.
   * Throws ERR_COORDINATES_DISABLED.
   */
  coordinate(node: string = this.localMember().name): Coordinate | undefined {
    return this.#node.serf.coordinate(node);
  }

  /** Serf's statistics (serf.md 18). */
  stats(): ReadonlyMap<string, string> {
    return this.#node.serf.stats();
  }

  /** How full every queue and table is, and its limit. */
  loads(): readonly QueueUsage[] {
    return this.#node.serf.loads();
  }

  /** Counts since the start: messages, and everything dropped, by reason. */
  counters(): ReadonlyMap<string, number> {
    const { published, dropped } = this.#node.bus.stats;
    return new Map([
      ...this.#node.serf.counters,
      ...this.#node.hostCounters,
      ['events-published', published],
      ['drop:event-subscriber', dropped],
    ]);
  }

  /**
   * Events from this call on, with a buffer of the reader's own choice. Called before the turn in which `start`
   * resolved is over, it also brings this node's own member-join.
   */
  subscribe(options: SubscribeOptions): AsyncIterableIterator<ClusterEvent> {
    return this.#node.bus.subscribe(options);
  }

  /** Events from this call on; a reader that falls far behind loses the oldest. Throws ERR_EVENT_FILTER. */
  events(options: EventsOptions = {}): AsyncIterableIterator<ClusterEvent> {
    const text = argument.text('filter', options.filter ?? '');
    const filter = parseEventFilter(text);
    if ('invalid' in filter) {
      throw new CodedError(
        'ERR_EVENT_FILTER',
        `Invalid event filter: "${filter.invalid}" in "${text}"; write member-join, user:NAME, query:NAME or *`,
      );
    }
    return this.subscribe({
      capacity: EVENT_CAPACITY,
      overflow: 'drop-oldest',
      signal: options.signal,
      filter,
    });
  }

  /**
   * Stops at once, without a leave; any number of times. Resolves when every socket is closed. Events end after those
   * already out, queries end, operations under way reject with ERR_SHUTDOWN.
   */
  shutdown(): Promise<void> {
    return this.#node.shutdown();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutdown();
  }
}
