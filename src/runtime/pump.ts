import { hostPort } from '../base/address.ts';
import { assert } from '../base/assert.ts';
import { asBuffer } from '../base/bytes.ts';
import { CodedError } from '../base/errors.ts';
import type { Address, DatagramFailure, Machine, Millis, StreamId, StreamInput } from '../base/machine.ts';
import { startTimer, type Timer } from '../system/timers.ts';
import type { Ingress, Transport } from './network/transport.ts';
import type { Clock } from './system.ts';

/** Turns of the event loop a due deadline waits for input that is already in the kernel. */
const MAX_DRAIN_TURNS = 8;
/** A timer that is later than this may have waited for a process that stood still. */
const ON_TIME_MS = 3;
/** After this long without an input, the sockets have no backlog. */
const QUIET_MS = 50;
/** Bytes of an input shown when it broke an invariant; a whole gossip datagram. */
const MAX_SHOWN_BYTES = 1_400;

export interface PumpedMachine extends Machine {
  start(now: Millis): void;
  /** Called before a tick that comes `lateMs` after its deadline. The machine decides whether the delay matters. */
  lagged?(now: Millis, lateMs: Millis): void;
}

/** One timer and one turn of the event loop; replaced in tests. */
export interface Scheduler {
  setTimer(action: () => void, delayMs: Millis): unknown;
  clearTimer(timer: unknown): void;
  /** Runs `action` after the loop has polled its sockets once. */
  afterPoll(action: () => void): void;
}

const NODE_SCHEDULER: Scheduler = {
  setTimer: (action, delayMs) => startTimer(action, delayMs),
  clearTimer: (timer) => clearTimeout(timer as Timer | undefined),
  afterPoll: (action) => setImmediate(action),
};

export interface PumpOptions {
  readonly transport: Transport;
  readonly clock: Clock;
  /**
   * The machine broke an invariant while handling `input` (a description for a log). The pump has stopped for good
   * and the transport is to be aborted.
   */
  readonly onFatal: (error: unknown, input: string) => void;
  /** Runs after every input, outside the machine, so that it may call `run`. */
  readonly afterInput?: () => void;
  readonly scheduler?: Scheduler;
}

/**
 * Drives a state machine in real time: stamps each input with the clock, calls the machine, and keeps one timer for its
 * next deadline. It is the machine's only caller.
 */
export class Pump<M extends PumpedMachine> implements Ingress {
  readonly #options: PumpOptions;
  readonly #scheduler: Scheduler;
  #machine: M | undefined;
  #inside = false;
  #stopped = false;
  #isBroken = false;
  #timer: unknown;
  #armedFor: Millis = Number.POSITIVE_INFINITY;
  /** When the timer should have woken us: a deadline that had passed when it was set is due from then on. */
  #dueAt: Millis = Number.NEGATIVE_INFINITY;
  /** Inputs so far; lets the drain see whether a turn brought any. */
  #inputs = 0;
  #lastInputAt: Millis = Number.NEGATIVE_INFINITY;
  #draining = false;

  constructor(options: PumpOptions) {
    this.#options = options;
    this.#scheduler = options.scheduler ?? NODE_SCHEDULER;
  }

  /**
   * Starts the transport, then makes the machine (the port is known by then) and starts it. Rejects as the transport
   * does, and with whatever `make` throws. Aborting `signal` ends everything without a word to the network.
   */
  async start(make: (port: number) => M, signal: AbortSignal): Promise<void> {
    const { transport } = this.#options;
    await transport.start(this, signal);
    signal.addEventListener('abort', () => this.#stop(), { once: true });
    signal.throwIfAborted();
    const machine = make(transport.localPort);
    this.#machine = machine;
    try {
      machine.start(this.#begin());
    } catch (error) {
      this.#stop();
      throw error;
    }
    this.#finish();
  }

  /**
   * Runs a command of the machine now and returns what it returns. A CodedError is the caller's; any other error is
   * fatal too. Must not be called from inside the machine. A stopped pump still runs commands, without effect on the
   * network, because the machine knows best what it answers after its end; a broken one throws ERR_BROKEN.
   */
  run<T>(command: (now: Millis, machine: M) => T): T {
    assert(!this.#inside, 'effects never re-enter a machine');
    const machine = this.#machine;
    if (machine === undefined || this.#isBroken) {
      throw new CodedError('ERR_BROKEN', 'the node is not running: it never started, or broke an invariant');
    }
    const now = this.#begin();
    let result: T;
    try {
      result = command(now, machine);
    } catch (error) {
      if (error instanceof CodedError) this.#finish();
      else this.#broken(error, 'a command');
      throw error;
    }
    this.#finish();
    return result;
  }

  /** For reading the machine's state without giving it an input; undefined until `start` has made it. */
  get machine(): M | undefined {
    return this.#machine;
  }

  datagram(from: Address, bytes: Uint8Array): void {
    this.#input(
      (machine, now) => machine.datagram(now, from, bytes),
      () => `datagram from ${hostPort(from)}, ${shown(bytes)}`,
    );
  }

  stream(id: StreamId, input: StreamInput): void {
    this.#input(
      (machine, now) => machine.stream(now, id, input),
      () => `stream ${id} ${input.type}${input.type === 'data' ? `, ${shown(input.bytes)}` : ''}`,
    );
  }

  undeliverable(to: Address, why: DatagramFailure): void {
    this.#input(
      (machine, now) => machine.undeliverable(now, to, why),
      () => `undeliverable to ${hostPort(to)}: ${why}`,
    );
  }

  /** Gives the machine an input, unless it has stopped; `what` describes one that broke it. */
  #input(give: (machine: M, now: Millis) => void, what: () => string): void {
    assert(!this.#inside, 'effects never re-enter a machine');
    const machine = this.#machine;
    if (this.#stopped || machine === undefined) return;
    try {
      give(machine, this.#begin());
    } catch (error) {
      this.#broken(error, what());
      return;
    }
    this.#finish();
  }

  /** Every call of the machine stands between this and `#finish` or `#broken`. */
  #begin(): Millis {
    this.#inside = true;
    this.#inputs += 1;
    this.#lastInputAt = this.#options.clock();
    return this.#lastInputAt;
  }

  #finish(): void {
    this.#inside = false;
    this.#arm();
    this.#options.afterInput?.();
  }

  #broken(error: unknown, input: string): void {
    this.#inside = false;
    this.#isBroken = true;
    this.#stop();
    this.#options.onFatal(error, input);
  }

  #arm(): void {
    const machine = this.#machine;
    if (machine === undefined || this.#stopped || this.#draining) return;
    const at = machine.nextDeadline();
    if (at === this.#armedFor) return;
    this.#scheduler.clearTimer(this.#timer);
    this.#timer = undefined;
    this.#armedFor = at;
    if (at === Number.POSITIVE_INFINITY) return;
    const now = this.#options.clock();
    this.#dueAt = Math.max(at, now);
    const delayMs = Math.max(0, Math.ceil(at - now));
    this.#timer = this.#scheduler.setTimer(() => this.#wake(), delayMs);
  }

  /**
   * Drain before judging: after a stall the timer fires before sockets are read, and would condemn a member whose
   * ack is already in the buffer. So the tick waits until a turn brings nothing. A quiet node that wakes on time has just
   * waited at its sockets, and saves itself that turn.
   */
  #wake(): void {
    this.#timer = undefined;
    this.#armedFor = Number.POSITIVE_INFINITY;
    this.#draining = true;
    const now = this.#options.clock();
    if (now - this.#dueAt <= ON_TIME_MS && now - this.#lastInputAt >= QUIET_MS) this.#tick();
    else this.#drain(1);
  }

  #drain(turn: number): void {
    const seen = this.#inputs;
    this.#scheduler.afterPoll(() => {
      if (this.#stopped) return;
      if (this.#inputs !== seen && turn < MAX_DRAIN_TURNS) this.#drain(turn + 1);
      else this.#tick();
    });
  }

  #tick(): void {
    this.#draining = false;
    this.#input(
      (machine, now) => {
        const due = machine.nextDeadline();
        if (due > now) return;
        machine.lagged?.(now, now - Math.max(due, this.#dueAt));
        machine.tick(now);
      },
      () => 'tick',
    );
  }

  #stop(): void {
    this.#stopped = true;
    this.#scheduler.clearTimer(this.#timer);
    this.#timer = undefined;
  }
}

function shown(bytes: Uint8Array): string {
  return `${bytes.length} bytes: ${asBuffer(bytes.subarray(0, MAX_SHOWN_BYTES)).toString('hex')}`;
}
