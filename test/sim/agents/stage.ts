import type { Millis } from '../../../src/base/machine.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { World } from '../../../src/sim/world/world.ts';
import { Host } from './host.ts';
import type { Script } from './programs.ts';
import type { Workload } from './workload.ts';

export interface Violation {
  readonly check: string;
  readonly text: string;
}

export interface StageOptions {
  /** The number of hosts. By default, the seed chooses between three and five. */
  readonly hosts?: number | undefined;
  /** Receives the faults, the commands and the agents' logs. */
  readonly trace?: ((line: string) => void) | undefined;
  /** If set, the violations of all other invariants are ignored. */
  readonly only?: string | undefined;
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}

/** Returns a random duration below one of the limits, so that short durations are as likely as long ones. */
export function upTo(random: Random, limits: readonly Millis[]): Millis {
  return random.float() * pick(random, limits);
}

/** The world of one simulation: hosts that run the shipped agent, and the workloads that use and check them. */
export class Stage {
  readonly seed: number;
  readonly world: World;
  readonly random: Random;
  /** The permanent hosts, which all workloads use. */
  readonly hosts: readonly Host[];
  /**
   * The hosts that one workload has added for itself, until they are permanently removed. Network faults
   * affect them too.
   */
  readonly addedHosts = new Set<Host>();
  readonly workloads: Workload[] = [];
  /** The fake scripts by program name. `"run": ["duty", "lost"]` in a configuration runs the script `duty`. */
  readonly scripts = new Map<string, Script>();
  /** How often each fault, command and noteworthy situation has occurred. */
  readonly counts = new Map<string, number>();
  /** Writes a line to the trace. Undefined without a trace, so that `note?.(…)` costs nothing. */
  readonly note: ((text: string) => void) | undefined;
  violation: Violation | undefined;
  /** The time at which all faults so far will have ended. */
  healsAt: Millis = 0;
  readonly #only: string | undefined;

  constructor(seed: number, { hosts, trace, only }: StageOptions = {}) {
    this.seed = seed;
    this.world = new World(seed);
    this.random = seededRandom(seed, 'agents');
    this.note = trace && ((text) => trace(`${this.world.now.toFixed(1).padStart(9)}  ${text}`));
    this.#only = only;
    const length = hosts ?? pick(this.random, [3, 3, 4, 4, 5]);
    this.hosts = Array.from({ length }, (_, index) => new Host(this, index + 1));
  }

  get allHosts(): readonly Host[] {
    return [...this.hosts, ...this.addedHosts];
  }

  host(name: string): Host {
    return this.hosts.find((host) => host.name === name) as Host;
  }

  count(situation: string): void {
    this.counts.set(situation, (this.counts.get(situation) ?? 0) + 1);
  }

  /** Records the violation of an invariant. The first violation ends the simulation. */
  fail(check: string, text: string): void {
    if (this.violation !== undefined || (this.#only ?? check) !== check) return;
    this.violation = { check, text: `${text} at ${Math.round(this.world.now)} ms` };
    this.note?.(`VIOLATION ${check}: ${text}`);
  }

  /** Runs `end` after `forMs`. The recovery phase does not begin before that. */
  endAfter(forMs: Millis, end: () => void): void {
    this.healsAt = Math.max(this.healsAt, this.world.now + forMs);
    this.world.after(forMs, end);
  }
}
