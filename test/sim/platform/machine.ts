import type { Address, Millis } from '../../../src/base/machine.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { World } from '../../../src/sim/world/world.ts';
import { SimDisk } from './disk.ts';
import { SimProcess } from './process.ts';

/** The wall clock at the start of a simulation. The value is arbitrary. */
export const START_OF_TIME = Date.UTC(2026, 0, 1);
/** A simulated host has been up for this long when the simulation starts. */
const FIRST_UPTIME_MS: Millis = 600_000;

/** A simulated host: its clocks, its disk and its processes. */
export class SimMachine {
  readonly world: World;
  readonly address: Address;
  readonly disk = new SimDisk();
  /** How far the wall clock is ahead of the true time. */
  wallErrorMs = 0;
  /** The number of boots so far. */
  boots = 1;
  /** The speed of the host's clocks. Set it before the first process starts. */
  clockRate = 1;
  readonly #random: Random;
  readonly #processes = new Set<SimProcess>();
  #bootedAt: Millis;
  #suspendedMs: Millis = 0;
  #suspendedAt: Millis | undefined;

  constructor(world: World, address: Address, seed: number) {
    this.world = world;
    this.address = address;
    this.#random = seededRandom(seed, `machine ${address.ip}`);
    this.#bootedAt = world.now - FIRST_UPTIME_MS;
  }

  get wall(): number {
    return Math.floor(START_OF_TIME + this.world.now + this.wallErrorMs);
  }

  get uptime(): Millis {
    return (this.world.now - this.#bootedAt) * this.clockRate;
  }

  /** The monotonic clock, which stops during a suspend. */
  get now(): Millis {
    return ((this.#suspendedAt ?? this.world.now) - this.#bootedAt - this.#suspendedMs) * this.clockRate;
  }

  spawn(): SimProcess {
    const process = new SimProcess(this, seededRandom(this.#random.below(2 ** 31), 'process'), () =>
      this.#processes.delete(process),
    );
    this.#processes.add(process);
    return process;
  }

  /** Stops all processes and the monotonic clock for `ms`, as the suspension of a virtual machine does. */
  suspend(ms: Millis): void {
    if (this.#suspendedAt !== undefined) return;
    const [at, boots] = [this.world.now, this.boots];
    this.#suspendedAt = at;
    this.world.after(ms, () => {
      if (this.boots !== boots) return;
      this.#suspendedMs += this.world.now - at;
      this.#suspendedAt = undefined;
    });
    for (const process of this.#processes) process.stall(ms);
  }

  /** Boots again after a graceful shutdown, which loses no writes. */
  reboot(): void {
    for (const name of [...this.disk.files.keys(), ...this.disk.durableFiles.keys()])
      this.disk.syncFile(name);
    this.losePower();
  }

  /** Ends all processes without closing their connections. The host's clocks start again from zero. */
  losePower(): void {
    for (const process of [...this.#processes]) process.kill({ powerLoss: true });
    this.disk.losePower(this.#random);
    this.boots += 1;
    this.#bootedAt = this.world.now;
    this.#suspendedMs = 0;
    this.#suspendedAt = undefined;
  }
}
