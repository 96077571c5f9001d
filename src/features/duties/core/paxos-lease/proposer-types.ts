import type { Millis } from '../../../../base/machine.ts';
import type { Random } from '../../../../base/random.ts';
import type { LeaseRequest } from './messages.ts';

export interface ProposerOptions {
  readonly duty: string;
  readonly voters: readonly string[];
  readonly leaseMs: Millis;
  /** The random source for claim IDs. The source must not repeat its values after a restart. */
  readonly random: Random;
  /** Sends a request on `LEASE_REQUEST_TOPIC`. This function must not call back into the proposer. */
  readonly send: (voter: string, request: LeaseRequest) => void;
}

/** Identifies a lease that this member holds. Save the ticket so that the lease can be resumed after a restart. */
export interface LeaseTicket {
  readonly epoch: number;
  readonly claim: number;
  /** The digest of the voters that granted the lease. Older releases did not save it. */
  readonly voters?: string | undefined;
}

export interface OpenRequest {
  readonly sentAt: Millis;
  readonly leaseMs: Millis;
  /**
   * The protocol step in which the request was sent. Replies count as votes only in that step. Undefined for an
   * inquiry.
   */
  readonly step: number | undefined;
}

export type Stage = 'idle' | 'preparing' | 'proposing' | 'holding';
