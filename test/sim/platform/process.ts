import { Deadlines } from '../../../src/base/deadlines.ts';
import type { Address, Millis } from '../../../src/base/machine.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Transport } from '../../../src/runtime/network/transport.ts';
import type { Platform } from '../../../src/runtime/platform.ts';
import type { Scheduler } from '../../../src/runtime/pump.ts';
import type { Cancel, Clock } from '../../../src/system/platform/clock.ts';
import type { Disk } from '../../../src/system/platform/disk.ts';
import type { SimMachine } from './machine.ts';
import { SimSnapshot } from './snapshot.ts';
import { WorldTransport } from './transport.ts';

/** The shortest delay of a timer, as in Node.js. */
const MIN_TIMER_MS: Millis = 1;

/**
 * The simulated platform: one process on a simulated host. A stalled process runs nothing, and a process that has ended
 * never runs again, so its pending promises never settle.
 */
export class SimProcess implements Platform {
  readonly machine: SimMachine;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  snapshot: SimSnapshot | undefined;
  readonly #timers = new Deadlines();
  readonly #onEnd: () => void;
  /** Input that has arrived during a stall, in order. */
  readonly #inbox: (() => void)[] = [];
  #transport: WorldTransport | undefined;
  /** The host's time for which a wake-up is scheduled. */
  #wakeAt: Millis = Number.POSITIVE_INFINITY;
  #stalls = 0;
  #hasEnded = false;

  constructor(machine: SimMachine, random: Random, onEnd: () => void) {
    const startedAt = machine.now;
    this.machine = machine;
    this.random = random;
    this.#onEnd = onEnd;
    this.clock = {
      now: () => machine.now - startedAt,
      wall: () => machine.wall,
      hostNow: () => machine.now,
      uptime: () => machine.uptime,
      after: (ms, action) => this.#after(ms, action),
      soon: (action) => this.later(0, action),
    };
    this.scheduler = {
      setTimer: (action, ms) => this.#after(ms, action),
      clearTimer: (cancel) => (cancel as Cancel | undefined)?.(),
      afterPoll: this.clock.soon,
    };
  }

  get isStalled(): boolean {
    return this.#stalls > 0;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  transport(bind: Address): Transport {
    this.#transport = new WorldTransport(this.machine.world, bind);
    return this.#transport;
  }

  disk(path: string): Disk {
    const { disk } = this.machine;
    return disk.open(path, (ms, action) => {
      if (disk.isBlocking && ms > 0) this.stall(ms);
      this.later(ms, action);
    });
  }

  async openSnapshot(): Promise<SimSnapshot> {
    this.snapshot = new SimSnapshot(this.machine.disk, (ms, action) => this.later(ms, action));
    return this.snapshot;
  }

  /** Delivers an input from outside the process, such as the exit of a script, after `ms` of virtual time. */
  later(ms: Millis, action: () => void): void {
    this.machine.world.after(ms, () => {
      if (this.#hasEnded) return;
      if (this.isStalled || this.#inbox.length > 0) this.#inbox.push(action);
      else action();
    });
  }

  /** Stops the process for `ms`, as SIGSTOP does. Afterwards, the process receives its input before its timers fire. */
  stall(ms: Millis): void {
    if (this.#hasEnded) return;
    this.#stalls += 1;
    this.#transport?.pause();
    this.machine.world.after(ms, () => {
      this.#stalls -= 1;
      if (this.isStalled || this.#hasEnded) return;
      this.#transport?.resume();
      this.#catchUp();
    });
  }

  kill(options: { readonly powerLoss?: boolean } = {}): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#transport?.close(options);
    this.#onEnd();
  }

  /** Delivers one buffered input per event, so that promise callbacks run between the inputs. */
  #catchUp(): void {
    this.machine.world.after(0, () => {
      if (this.isStalled || this.#hasEnded) return;
      this.#inbox.shift()?.();
      if (this.#inbox.length > 0) this.#catchUp();
      else this.#arm(true);
    });
  }

  #after(ms: Millis, action: () => void): Cancel {
    // Node.js would fire such a timer at once, and here it would block all later events.
    if (Number.isNaN(ms)) throw new RangeError('the delay of a timer is NaN');
    const timer = this.#timers.slot(action);
    timer.set(this.machine.now + Math.max(MIN_TIMER_MS, ms));
    this.#arm();
    return () => void timer.cancel();
  }

  #arm(isForced = false): void {
    const { machine } = this;
    const at = this.#timers.next();
    if (at === Number.POSITIVE_INFINITY || (at >= this.#wakeAt && !isForced)) return;
    this.#wakeAt = at;
    // The extra microsecond keeps rounding errors from waking the process early.
    machine.world.after((at - machine.now) / machine.clockRate + 0.001, () => {
      if (this.#wakeAt !== at || this.#hasEnded || this.isStalled || this.#inbox.length > 0) return;
      this.#wakeAt = Number.POSITIVE_INFINITY;
      this.#timers.take(machine.now)?.(machine.now);
      this.#arm();
    });
  }
}
