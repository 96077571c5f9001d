import type { Address, Millis } from '../../base/machine.ts';

/** A member may not have heard of a new node yet, so one state without this node proves nothing. */
const MAX_SYNCS_WITHOUT_SELF = 2;

/** The evidence that the other members list and reach this node. */
export interface VisibilityRecord {
  /** The time of the first state sync that this node requested. */
  readonly joinedAt: Millis | undefined;
  /** When a ping or an ack last arrived over UDP. Members send both to the advertised address. */
  readonly udpAt: Millis | undefined;
  /** When a ping last arrived on an inbound TCP connection. */
  readonly tcpAt: Millis | undefined;
  /** Set while a member has this node's name at another address. */
  readonly listedAt: Address | undefined;
  /** True if the members keep omitting this node, although it has introduced itself. */
  readonly isUnlisted: boolean;
}

export class Visibility implements VisibilityRecord {
  joinedAt: Millis | undefined;
  udpAt: Millis | undefined;
  tcpAt: Millis | undefined;
  listedAt: Address | undefined;
  /** The number of consecutive state syncs in which the peer did not list this node at its address. */
  doubts = 0;
  #absences = 0;

  get isUnlisted(): boolean {
    return this.#absences > MAX_SYNCS_WITHOUT_SELF;
  }

  /** Records how a peer lists this node: at its own address, at another address, or not at all. */
  synced(now: Millis, listing: 'here' | 'absent' | Address): void {
    this.joinedAt ??= now;
    this.listedAt = typeof listing === 'string' ? undefined : listing;
    this.#absences = listing === 'absent' ? this.#absences + 1 : 0;
    this.doubts = listing === 'here' ? 0 : this.doubts + 1;
  }
}
