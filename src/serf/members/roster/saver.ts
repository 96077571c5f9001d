import { hostPort } from '../../../base/address.ts';
import type { Address, Millis } from '../../../base/machine.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberEventType, MemberInfo } from '../../../events/event.ts';
import type { MemberFacts } from '../../../swim/delegate.ts';
import type { ExpectedBack, RosterParts } from './expected-back.ts';

/** A save writes every member, so a larger cluster collects changes for longer. */
const SAVE_DELAY_PER_MEMBER_MS = 10;
/** Tag changes also become more frequent with the size, so their delay grows with its square, up to this limit. */
const MAX_SAVE_DELAY_MS: Millis = 600_000;

/** Collects changes to the roster, and passes the roster to the peer store after a delay. */
export class RosterSaver {
  readonly #parts: RosterParts;
  readonly #absent: ExpectedBack;
  readonly #isRekeyed: () => boolean;
  #savedLeaves = 0;
  #savedAddresses: ReadonlyMap<string, Address> = new Map();
  #saveAt: Millis = Number.POSITIVE_INFINITY;

  constructor(parts: RosterParts, absent: ExpectedBack, isRekeyed: () => boolean) {
    this.#absent = absent;
    this.#isRekeyed = isRekeyed;
    this.#parts = parts;
  }

  /** Schedules a save if the event changes the member's entry. Ephemeral members have no entry. */
  see(now: Millis, type: MemberEventType, member: MemberInfo, place: string): void {
    const saved = this.#savedAddresses.get(member.name);
    const isTagChange = type === 'member-update' && saved !== undefined && hostPort(saved) === place;
    if (!isEphemeral(member)) this.saveSoon(now, isTagChange);
    else if (saved !== undefined) this.saveSoon(now);
  }

  saveChangedLeaves(now: Millis): void {
    if (this.#absent.leavers.size > 0 && this.#savedLeaves !== this.#parts.departures().version)
      this.saveSoon(now);
  }

  saveSoon(now: Millis, isTagChange = false): void {
    const { config, deadlines } = this.#parts.context;
    const { size } = this.#parts.table;
    const at = now + Math.min(size * (isTagChange ? size : 1) * SAVE_DELAY_PER_MEMBER_MS, MAX_SAVE_DELAY_MS);
    if (at >= this.#saveAt || config.peerStore?.saveRoster === undefined) return;
    this.#saveAt = at;
    deadlines.set('roster', at, (due) => this.flush(due));
  }

  /** Saves the changes that are still being collected. */
  flush(now: Millis): void {
    if (Number.isFinite(this.#saveAt)) this.#save(now);
  }

  #save(now: Millis): void {
    this.#saveAt = Number.POSITIVE_INFINITY;
    this.#savedLeaves = this.#parts.departures().version;
    const members = new Map<string, { facts: MemberFacts; since: Millis | undefined }>(this.#absent.missing);
    for (const member of this.#parts.table.values())
      if (this.#absent.isExpected(member))
        members.set(member.name, { facts: member.facts, since: member.leaveTime });
    this.#savedAddresses = new Map([...members].map(([name, { facts }]) => [name, facts.address]));
    this.#parts.context.config.peerStore?.saveRoster?.({
      ...(this.#isRekeyed() && { isRekeyed: true }),
      members: [...members.values()].map(({ facts: { name, address, meta, vsn }, since }) => ({
        name,
        address,
        meta,
        vsn,
        absentMs: since === undefined ? undefined : now - since,
      })),
      departures: this.#parts
        .departures()
        .shared(now)
        .filter(({ node }) => members.has(node) || this.#absent.leavers.has(node)),
    });
  }
}
