import { assert } from '../base/assert.ts';
import { Counters } from '../base/counters.ts';
import { type Deadline, Deadlines } from '../base/deadlines.ts';
import type { Address, Machine, Millis, OperationId } from '../base/machine.ts';
import type { Metrics } from '../base/metrics.ts';
import type { QueueUsage } from '../base/queue-usage.ts';
import type { Random } from '../base/random.ts';
import type { Trace, TraceLevel, TraceRecord } from '../base/trace.ts';
import type { JoinTarget, SwimMember, SwimOutcome } from '../swim/delegate.ts';
import type { Direct } from '../swim/direct/direct.ts';
import type { Findings } from '../swim/findings.ts';
import type { Mover } from '../swim/members/mover.ts';
import type { MemberView } from '../swim/members/table.ts';
import type { LastKnown } from '../swim/members/tombstones.ts';
import type { Detour } from '../swim/probe/prober.ts';
import type { SwimOptions } from '../swim/swim.ts';
import { type SerfClocks, startClocks } from './clocks/lamport.ts';
import type { SerfConfig } from './config.ts';
import type { SerfEffects } from './effects.ts';
import type { Finding } from './member-observations.ts';

export interface SerfOptions {
  readonly config: SerfConfig;
  readonly random: Random;
  readonly effects: SerfEffects;
  readonly trace?: Trace | undefined;
  /** Receives measurements as they occur. */
  readonly metrics?: Metrics | undefined;
  readonly onFinding?: Findings<Finding> | undefined;
  /** Lets tests replace the SWIM layer. */
  readonly createSwim?: ((options: SwimOptions) => SwimPort) | undefined;
}

/** A node's own run state (serf.md 6.1). */
export type SerfState = 'alive' | 'leaving' | 'left' | 'shutdown';

/** The state that all parts of the Serf layer share. */
export class SerfContext {
  readonly config: SerfConfig;
  readonly random: Random;
  readonly effects: SerfEffects;
  readonly trace: Trace | undefined;
  readonly onFinding: Findings<Finding> | undefined;
  readonly counters: Counters;
  readonly deadlines = new Deadlines();
  readonly clocks: SerfClocks;
  readonly operations = new SwimOperations();
  state: SerfState = 'alive';
  tags: ReadonlyMap<string, string>;
  /** See `withLongHeader`. */
  hasLongTagsHeader = false;
  #swim: SwimPort | undefined;

  constructor({ config, random, effects, trace, metrics, onFinding }: SerfOptions) {
    this.config = config;
    this.random = random;
    this.effects = effects;
    this.trace = trace;
    this.onFinding = onFinding;
    this.counters = new Counters(metrics);
    this.clocks = startClocks(config.lastTimes);
    this.tags = config.tags;
  }

  get self(): string {
    return this.config.swim.name;
  }

  /** True until this node begins to leave. */
  get isStaying(): boolean {
    return this.state === 'alive';
  }

  /**
   * The SWIM layer. This layer is created after the parts of the Serf layer, because SWIM needs the Serf layer's
   * delegate.
   */
  get swim(): SwimPort {
    assert(this.#swim !== undefined, 'SWIM must be connected before it is used');
    return this.#swim;
  }

  connect(swim: SwimPort): void {
    this.#swim = swim;
  }

  /** Runs a task periodically, starting one interval from now. */
  every(now: Millis, what: string, intervalMs: Millis, action: Deadline): void {
    this.deadlines.set(what, now + intervalMs, (due) => {
      action(due);
      this.every(due, what, intervalMs, action);
    });
  }

  /** Logs a line. `message` is a fixed string without variable parts, and `text` is the line as Serf prints it. */
  log(level: TraceLevel, message: string, text = message, fields: TraceRecord['fields'] = {}): void {
    this.trace?.note({ level, source: 'serf', message, text, fields });
  }
}

/** The methods of `Swim` that the Serf layer uses. */
export interface SwimPort extends Machine {
  readonly maxUserBytes: number;
  start(now: Millis): void;
  join(now: Millis, operation: OperationId, targets: readonly JoinTarget[]): void;
  leave(now: Millis, operation: OperationId, timeoutMs: number): void;
  update(now: Millis, operation: OperationId, timeoutMs: number): void;
  /** Pings the named node at an address, even if that node is not a member. `answered` is called at most once. */
  contact(
    now: Millis,
    to: Address,
    name: string,
    answered: (now: Millis) => void,
    payload?: Uint8Array,
  ): void;
  /** Sends a user message to the named node over TCP. `closed` is called if that node closes the connection without an error. */
  sendReliably(
    now: Millis,
    to: Address,
    name: string,
    payload: Uint8Array,
    closed: (now: Millis) => void,
  ): void;
  /** Connects without sending data; `answered` is called if the host accepts or refuses the connection. */
  probeTcp(now: Millis, at: Address, answered: (now: Millis) => void): void;
  /** Prevents peers from adding a pruned member again for the next `keepMs` milliseconds. */
  addTombstone(now: Millis, name: string, lastKnown: LastKnown | undefined, keepMs: Millis): void;
  /** Adds members as known and alive, without events or broadcasts. */
  preload(now: Millis, members: readonly SwimMember[]): void;
  /** Call this method after every input, to send any broadcasts that the input queued. */
  afterInput(now: Millis): void;
  /** Runs gossip early, because an operation is waiting for a queued broadcast. */
  expedite(now: Millis): void;
  /** Starts the next periodic push/pull now. */
  requestSync(now: Millis): void;
  sendUser(to: Address, payload: Uint8Array, peer?: string): void;
  /** Reports that a timer fired `lateMs` late. */
  lagged(now: Millis, lateMs: Millis): void;
  shutdown(now: Millis): void;
  loads(): QueueUsage[];
  readonly direct: Direct;
  readonly mover: Pick<Mover, 'moved' | 'hasMoved' | 'move' | 'announce'>;
  readonly members: MemberView;
  readonly detours: ReadonlyMap<string, Detour>;
  readonly self: SwimMember;
  readonly healthScore: number;
  readonly encrypted: boolean;
  readonly counters: ReadonlyMap<string, number>;
}

export type SwimSettled = (now: Millis, outcome: SwimOutcome) => void;

/** Assigns IDs to SWIM operations and stores each operation's callback. */
class SwimOperations {
  readonly #waiting = new Map<OperationId, SwimSettled>();
  #next: OperationId = 1;

  /** Returns a new operation ID. Call this method before starting the operation, which may settle synchronously. */
  begin(settled: SwimSettled): OperationId {
    const operation = this.#next;
    this.#next += 1;
    this.#waiting.set(operation, settled);
    return operation;
  }

  settled(now: Millis, operation: OperationId, outcome: SwimOutcome): void {
    const waiting = this.#waiting.get(operation);
    this.#waiting.delete(operation);
    waiting?.(now, outcome);
  }

  /** Aborts the pending operations when the node stops. */
  abort(now: Millis): void {
    for (const operation of [...this.#waiting.keys()]) this.settled(now, operation, { type: 'timeout' });
  }
}
