import { ipBytes, ipText } from '../base/address.ts';
import { NO_BYTES } from '../base/bytes.ts';
import type { Millis } from '../base/machine.ts';
import type { PreviousNode } from '../serf/config.ts';
import type { Serf } from '../serf/serf.ts';
import { isAllowed } from '../swim/members/admission.ts';
import { incarnationAt } from '../swim/members/incarnation.ts';
import { repeat } from '../system/platform/clock.ts';
import { AddressChoice } from './network/address-choice.ts';
import {
  defaultInterface,
  hostAddresses,
  type InterfaceAddress,
  isConfigured,
  mappedBytes,
} from './network/interfaces.ts';
import { isAutomatic, type NodeOptions } from './node-options.ts';
import type { Platform } from './platform.ts';

const POLL_INTERVAL_MS = 1_500;
/**
 * Listing the interfaces is slow on a host with hundreds of containers. While peers still reach this node, the pause
 * between two listings is this many times the duration of one, up to `MAX_PAUSE_MS`.
 */
const PAUSE_FACTOR = 1_000;
const MAX_PAUSE_MS = 15_000;

export interface FollowedNode {
  readonly platform: Platform;
  readonly signal: AbortSignal;
  readonly serf: Serf;
  readonly isClosing: boolean;
  readonly remembered: readonly PreviousNode[];
  run(command: (now: Millis, serf: Serf) => void): void;
}

/** Peers recognize a process that moves by its incarnations, so two processes must not count from the same number. */
export function withClockIncarnation(options: NodeOptions, wallMs: number): NodeOptions {
  if (!isAutomatic(options)) return options;
  return { ...options, swim: { lastIncarnation: incarnationAt(wallMs), ...options.swim } };
}

/** Keeps an automatically chosen address in sync with the host. The sockets are bound to a wildcard, so they stay open. */
export class AddressFollower {
  readonly #node: FollowedNode;
  readonly #choice: AddressChoice;
  #pausedUntil: Millis = 0;

  private constructor(node: FollowedNode, { virtualIps = [], swim, route, peerStore }: NodeOptions) {
    this.#node = node;
    // After `reeve restart`, `remembered` omits the peers in the store.
    const peers = [...node.remembered, ...(peerStore?.initial ?? [])];
    this.#choice = new AddressChoice(
      ipText(node.serf.localMember().addr) ?? '',
      (ip) => !virtualIps.includes(ip) && isAllowed(ipBytes(ip) ?? NO_BYTES, swim?.cidrsAllowed ?? []),
      route,
      peers.flatMap(({ address }) => ipBytes(address.ip) ?? []),
    );
  }

  /** Follows the host until the node stops. Returns undefined if the options specify the address. */
  static start(node: FollowedNode, options: NodeOptions): AddressFollower | undefined {
    if (!isAutomatic(options)) return undefined;
    const follower = new AddressFollower(node, options);
    follower.#check();
    repeat(node.platform.clock, POLL_INTERVAL_MS, () => follower.#poll(), node.signal);
    return follower;
  }

  /**
   * Call this method before the node handles a connection. A join can succeed between two polls, as soon as the uplink
   * is up, and would then publish the address of a container bridge or of another network.
   */
  beforeExchange(): void {
    if (this.#choice.isProvisional || this.#awaitsLeaseAlone()) this.#check();
  }

  /** Once a peer knows the address, polls suffice. A host with routed peers must not list its interfaces per connection. */
  #awaitsLeaseAlone(): boolean {
    const { serf, platform } = this.#node;
    if (!this.#choice.awaitsPeerSubnet || this.#choice.joinedAt !== undefined) return false;
    if (serf.members().filter(({ status }) => status === 'alive').length <= 1) return true;
    this.#choice.joinedAt = platform.clock.now();
    return false;
  }

  #poll(): void {
    const { platform, serf } = this.#node;
    const now = platform.clock.now();
    const isQuiet = (): boolean => now - (serf.peerHealth().heardAt ?? 0) > POLL_INTERVAL_MS;
    if (now >= this.#pausedUntil || isQuiet()) this.#check();
  }

  #check(): void {
    const node = this.#node;
    const { clock } = node.platform;
    if (node.isClosing || node.serf.state !== 'alive') return;
    const now = clock.now();
    let addresses: readonly InterfaceAddress[];
    try {
      addresses = hostAddresses();
    } catch {
      // The call fails if no file descriptor is free. The next poll tries again.
      return;
    }
    this.#pausedUntil = now + Math.min(PAUSE_FACTOR * (clock.now() - now), MAX_PAUSE_MS);
    const move = this.#choice.next(now, { addresses, uplink: defaultInterface, isConfigured });
    if (move === undefined) return;
    const addr = mappedBytes(ipBytes(move.ip) ?? NO_BYTES);
    node.run((at, serf) => serf.move(at, { ...move, addr }));
  }
}
