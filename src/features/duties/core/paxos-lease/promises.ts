import { votersDigestOf } from '../../../../api/duties.ts';
import type { LeaseTicket } from './proposer-types.ts';

/**
 * How many times a restarted proposer asks the voters that have not yet sent a promise. After the last try, the
 * proposer stops trying to keep its old epoch and uses a new epoch.
 */
const MAX_CONFIRMATION_TRIES = 3;

/** The promises for one ballot, and the epoch that they allow. */
export class Promises {
  /** For each voter that has promised, the highest epoch that the voter reported. */
  readonly #epochs = new Map<string, number>();

  add(voter: string, highestEpoch: number): void {
    this.#epochs.set(voter, highestEpoch);
  }

  has(voter: string): boolean {
    return this.#epochs.has(voter);
  }

  /**
   * Returns the epoch to propose, or undefined if the proposer must wait for more promises.
   *
   * @param resumedEpoch the epoch that the proposer held before its agent restarted
   * @param tries how often the proposer has asked for promises
   */
  epoch(
    voters: number,
    resumedEpoch: number | undefined,
    newEpoch: number,
    tries: number,
  ): number | undefined {
    const isMajority = (count: number): boolean => count > voters / 2;
    if (!isMajority(this.#epochs.size)) return undefined;
    // If another member had held the lease in the meantime, at least one voter in every majority would report a higher
    // epoch.
    const confirmations = [...this.#epochs.values()].filter((epoch) => epoch === resumedEpoch).length;
    if (resumedEpoch !== undefined && isMajority(confirmations)) return resumedEpoch;
    const mayBeConfirmed = confirmations > 0 && this.#epochs.size < voters && tries < MAX_CONFIRMATION_TRIES;
    return mayBeConfirmed ? undefined : newEpoch;
  }
}

export function ticketOf(epoch: number, claim: number, voters: readonly string[]): LeaseTicket {
  return { epoch, claim, voters: votersDigestOf(voters.toSorted()) };
}

/** Returns the ticket's epoch, unless the voters have changed. The new majority may never have heard of a later holder. */
export function resumableEpoch(
  ticket: LeaseTicket | undefined,
  voters: readonly string[],
): number | undefined {
  const isChanged = ticket?.voters !== undefined && ticket.voters !== votersDigestOf(voters.toSorted());
  return isChanged ? undefined : ticket?.epoch;
}
