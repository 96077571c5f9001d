import { hostPort, ipText } from '../../base/address.ts';
import type { Address, Millis } from '../../base/machine.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { ClusterEvent } from '../../events/event.ts';
import type { PeerStore, PreviousNode } from '../config.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMemberView } from '../members/table.ts';
import type { LeaveIntent } from '../messages.ts';
import { RETRY_SCHEDULES } from './reconnect-targets.ts';

/** The size of the list. In a larger cluster, the list changes only when one of these members does. */
export const MAX_SAVED_PEERS = 64;
/** The number of random members that are examined to replace a peer that is gone. */
const MAX_PICKS = 16;
const EXPIRY_CHECK_MS = 3_600_000;

interface Peer {
  readonly address: Address;
  readonly isEphemeral: boolean;
  /** Undefined while the peer is alive. */
  absentSince: Millis | undefined;
  /** True if the peer's last leave intent announced that the peer will return. */
  willReturn: boolean;
}

/**
 * The members through which this node rejoins after a graceful stop, which clears the snapshot. The list holds live
 * members, failed members, and members that left but will return. The last node that stops therefore still has peers.
 */
export class SavedPeers {
  readonly #context: SerfContext;
  readonly #members: SerfMemberView;
  readonly #store: PeerStore | undefined;
  readonly #peers = new Map<string, Peer>();

  constructor(context: SerfContext, members: SerfMemberView) {
    this.#context = context;
    this.#members = members;
    this.#store = context.config.peerStore;
  }

  start(now: Millis): void {
    if (this.#store === undefined) return;
    for (const { name, address, isEphemeral = false } of this.#store.initial.slice(0, MAX_SAVED_PEERS))
      this.#peers.set(name, { address, isEphemeral, absentSince: now, willReturn: false });
    // A planned restart restores members without events.
    for (const { name, status, facts, tags } of this.#members.values())
      if (status === 'alive') this.#add(name, facts.address, isEphemeral({ tags }));
    this.#context.every(now, 'saved-peers', EXPIRY_CHECK_MS, (due) => this.#expire(due));
  }

  see(now: Millis, event: ClusterEvent): void {
    if (this.#store === undefined || !('members' in event)) return;
    if (event.type === 'member-reap') {
      for (const { name } of event.members.filter(isEphemeral)) this.forget(name);
      return;
    }
    for (const { name, addr, port, tags } of event.members) {
      const peer = this.#peers.get(name);
      if (event.type === 'member-join' || event.type === 'member-update')
        this.#add(name, { ip: ipText(addr) ?? '', port }, isEphemeral({ tags }));
      else if (peer !== undefined && (event.type === 'member-failed' || peer.willReturn)) {
        peer.absentSince ??= now;
        this.#refill();
      } else this.forget(name);
    }
  }

  /** Handles a leave intent that is not stale. Call this method before the intent changes the member's status. */
  leaveIntent({ node, willReturn = false }: LeaveIntent, isSecondHand: boolean): void {
    const peer = this.#peers.get(node);
    const status = this.#members.get(node)?.status;
    // A push/pull repeats every leave, without `willReturn`.
    if (peer === undefined || (isSecondHand && status !== undefined)) return;
    peer.willReturn = willReturn;
    // A live member may still refute the intent.
    if (!willReturn && status !== 'alive' && status !== 'leaving') this.forget(node);
  }

  #add(name: string, address: Address, isEphemeral: boolean): void {
    if (name === this.#context.self || address.ip === '') return;
    const known = this.#peers.get(name);
    const place = hostPort(address);
    const isSame =
      known !== undefined && hostPort(known.address) === place && known.isEphemeral === isEphemeral;
    if (known === undefined) this.#evictFor(place);
    const isListed = known !== undefined || this.#peers.size < MAX_SAVED_PEERS;
    if (isListed) this.#peers.set(name, { address, isEphemeral, absentSince: undefined, willReturn: false });
    if (isListed && !isSame) this.#save();
    this.#store?.met();
  }

  /** Evicts the absent peer that had this address. If the list is full, evicts any absent peer. */
  #evictFor(place: string): void {
    let victim: string | undefined;
    for (const [name, { address, absentSince }] of this.#peers) {
      if (absentSince === undefined) continue;
      if (hostPort(address) === place) victim = name;
      else if (this.#peers.size >= MAX_SAVED_PEERS) victim ??= name;
    }
    if (victim !== undefined) this.#peers.delete(victim);
  }

  forget(name: string): void {
    if (!this.#peers.delete(name)) return;
    this.#save();
    this.#refill();
  }

  /** Adds a live member that did not fit into the list earlier. */
  #refill(): void {
    if (this.#members.size <= MAX_SAVED_PEERS) return;
    for (let picks = 0; picks < MAX_PICKS; picks += 1) {
      const member = this.#members.any(this.#context.random);
      if (member?.status !== 'alive' || member.name === this.#context.self || this.#peers.has(member.name))
        continue;
      this.#add(member.name, member.facts.address, isEphemeral(member));
      return;
    }
  }

  /** Forgets the peers that have been absent for long, unless they are this node's only way back to a cluster. */
  #expire(now: Millis): void {
    if (this.#context.swim.members.liveCount <= 1) return;
    for (const [name, { absentSince = now }] of this.#peers)
      if (now - absentSince > RETRY_SCHEDULES.lost.keepMs) this.forget(name);
  }

  #save(): void {
    this.#store?.save(
      [...this.#peers].map(
        ([name, { address, isEphemeral }]): PreviousNode => ({
          name,
          address,
          ...(isEphemeral && { isEphemeral }),
        }),
      ),
    );
  }
}
