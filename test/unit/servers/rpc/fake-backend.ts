import type { Explanation } from '../../../../src/api/history.ts';
import type { OperationHandlers } from '../../../../src/api/operations.ts';
import type { KeyReport, KeyRequest, QueryParams } from '../../../../src/base/requests.ts';
import type { ClusterEvent, MemberInfo } from '../../../../src/events/event.ts';
import { type BufferOptions, Subscription } from '../../../../src/events/subscription.ts';
import { Journal } from '../../../../src/runtime/history/journal.ts';
import type { Coordinate } from '../../../../src/serf/coordinates/vivaldi/coordinate.ts';
import type { QueryRun, RpcBackend } from '../../../../src/servers/rpc/backend.ts';
import { Expressions } from '../../../../src/system/expressions.ts';
import { stubOperations } from '../../api/stub-operations.ts';

/** A bounded feed like the agent's own: drops the newest when its reader is slow, ends with the signal. */
class Feed<T> {
  readonly #readers = new Set<Subscription<T>>();
  #waiting: (() => void)[] = [];

  get readers(): number {
    return this.#readers.size;
  }

  /** Resolves when `count` readers are there. */
  async subscribed(count = 1): Promise<void> {
    while (this.#readers.size !== count) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  push(item: T): void {
    for (const reader of this.#readers) reader.offer(item);
  }

  read(options: BufferOptions<T>, backlog: readonly T[] = []): Subscription<T> {
    const reader = new Subscription<T>({ ...options, overflow: 'drop-newest' }, () => {
      this.#readers.delete(reader);
      this.#changed();
    });
    for (const item of backlog) reader.offer(item);
    this.#readers.add(reader);
    this.#changed();
    return reader;
  }

  #changed(): void {
    for (const resume of this.#waiting.splice(0)) resume();
  }
}

export const NO_REPORT: KeyReport = {
  messages: new Map(),
  keys: new Map(),
  numNodes: 0,
  numErr: 0,
  numResp: 0,
  primaryKeys: new Map(),
};

/** A backend whose answers a test scripts by assigning, and that notes what it was asked. */
export class FakeBackend implements RpcBackend {
  readonly calls: unknown[][] = [];
  readonly eventFeed = new Feed<ClusterEvent>();
  readonly logFeed = new Feed<string>();
  memberList: MemberInfo[] = [];
  backlog: string[] = [];
  groups: ReadonlyMap<string, ReadonlyMap<string, string>> = new Map();
  coordinates = new Map<string, Coordinate>();
  joinWarnings: string[] = [];
  problems: string[] = [];
  readonly history = new Journal({ entries: 1_000, ageMs: 1e9 });
  explanation: Explanation = { verdict: 'Nobody knows.', sentences: [], next: [] };
  readonly operations: OperationHandlers = {
    ...stubOperations((name, request) => this.#note(name, request)),
    history: ({ node = '', ...filter }) => {
      const { first, last } = this.history;
      const entries = this.history.entries({ ...filter, node: new Expressions().optional(node) });
      return { warnings: this.problems, first, last, entries };
    },
    why: ({ name }) => {
      const status = this.memberList.find((one) => one.name === name)?.status ?? null;
      return { node: name, status, ...this.explanation };
    },
    'render-preview': () => Promise.reject(new Error('no such renderer')),
    render: ({ name }) => {
      this.#note('runRenderer', name);
      return { holds: [] };
    },
  };
  onJoin: () => Promise<number> = () => Promise.resolve(1);
  onLeave: () => Promise<void> = () => Promise.resolve();
  onKeys: (request: KeyRequest) => Promise<KeyReport> = () => Promise.resolve(NO_REPORT);
  onQuery: (request: QueryParams) => QueryRun = async function* () {};
  /** Thrown by the method of that name. */
  failures: Record<string, Error> = {};

  members(): readonly MemberInfo[] {
    this.#note('members');
    return this.memberList;
  }

  networkProblems(): readonly string[] {
    return this.problems;
  }

  async join(
    addresses: readonly string[],
    replay: boolean,
    _isUnprivileged: boolean,
    onWarning?: (text: string) => void,
  ): Promise<number> {
    this.#note('join', addresses, replay);
    for (const text of this.joinWarnings) onWarning?.(text);
    return this.onJoin();
  }

  async leave(): Promise<void> {
    this.#note('leave');
    await this.onLeave();
  }

  afterLeave(): void {
    this.#note('afterLeave');
  }

  async forceLeave(node: string, prune: boolean): Promise<void> {
    this.#note('forceLeave', node, prune);
  }

  async userEvent(name: string, payload: Uint8Array | null, coalesce: boolean): Promise<void> {
    this.#note('userEvent', name, payload === null ? null : Buffer.from(payload).toString(), coalesce);
  }

  query(request: QueryParams): QueryRun {
    this.#note('query', request);
    return this.onQuery(request);
  }

  respond(queryId: number, payload: Uint8Array): void {
    this.#note('respond', queryId, Buffer.from(payload).toString());
  }

  async updateTags(set: ReadonlyMap<string, string>, remove: readonly string[]): Promise<void> {
    this.#note('updateTags', Object.fromEntries(set), remove);
  }

  stats(): ReadonlyMap<string, ReadonlyMap<string, string>> {
    this.#note('stats');
    return this.groups;
  }

  events(options: BufferOptions<ClusterEvent>): AsyncIterable<ClusterEvent> {
    return this.eventFeed.read(options);
  }

  logs(options: BufferOptions<string>): AsyncIterable<string> {
    return this.logFeed.read(options, this.backlog);
  }

  coordinate(node: string): Coordinate | undefined {
    this.#note('coordinate', node);
    return this.coordinates.get(node);
  }

  async keys(request: KeyRequest): Promise<KeyReport> {
    this.#note('keys', request.action, request.key);
    return this.onKeys(request);
  }

  #note(name: string, ...args: unknown[]): void {
    this.calls.push([name, ...args]);
    const failure = this.failures[name];
    if (failure !== undefined) throw failure;
  }
}

export { member } from '../../../support/member.ts';
