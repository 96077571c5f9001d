import { hostPort } from '../../base/address.ts';
import type { JoinFailure, JoinTarget } from '../../swim/delegate.ts';

const MAX_FAILURES = 64;

/** The result of contacting addresses where members are expected. */
export interface ReachReport {
  /** Addresses where no live member is, and entries that have no address. */
  readonly missing: readonly string[];
  /** How many of them were reached now. */
  readonly contacted: number;
}

/** Why addresses could not be joined, each as of its last attempt. */
export class JoinFailures {
  readonly #byAddress = new Map<string, JoinFailure>();

  /** These were tried, and those of them failed. */
  tried(targets: readonly JoinTarget[], failures: readonly JoinFailure[]): void {
    for (const { address } of targets) this.#byAddress.delete(hostPort(address));
    for (const failure of failures) this.#byAddress.set(hostPort(failure.target.address), failure);
    for (const oldest of [...this.#byAddress.keys()].slice(0, -MAX_FAILURES)) this.#byAddress.delete(oldest);
  }

  /** The latest ones, oldest first. */
  latest(): readonly JoinFailure[] {
    return [...this.#byAddress.values()];
  }
}
