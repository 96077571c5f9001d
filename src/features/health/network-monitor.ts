// Detects problems with this node's own network. An isolated node first keeps its last member list, and then marks all
// other members as failed. Without a warning, an operator would wrongly investigate those members.

import { ipBytes, ipText, sameIp } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import { isNetworkSilent, maxSilenceMs } from '../../feature-api/cluster-facts.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { hostAddresses, type InterfaceAddress } from '../../runtime/network/interfaces.ts';
import { logTime } from '../../system/log/log-rate-limit.ts';
import { repeat } from '../../system/platform/clock.ts';
import { incompatiblePeers } from '../discovery/incompatible-peers.ts';
import { bridgeProblems } from './bridge-address.ts';
import type { HealthConfig } from './config.ts';

/** How often the network is checked in the background. API requests always trigger a fresh check. */
const POLL_INTERVAL_MS = 5_000;

/**
 * Most polls are skipped if this node received traffic from a member within this time. Incoming traffic shows that this
 * node still has its IP address, unless the sender is on the same host.
 */
const RECENT_MS = 2_000;
const SKIPPED_POLLS = 5;

/** The name of the counter for datagrams that were not sent because this host has no route. */
const UNREACHABLE = 'undeliverable:unreachable';

const WILDCARDS = ['0.0.0.0', '::'];

/** A message for each current problem; empty while the network is healthy. */
export type NetworkProblems = ReadonlyMap<'address' | 'peers', string>;

const OVER = {
  address: 'this node has regained its network address',
  peers: 'this node is receiving traffic from other members again',
} as const satisfies Record<'address' | 'peers', string>;

type Host = Pick<FeatureHost<HealthConfig>, 'clock' | 'cluster' | 'log' | 'config' | 'now' | 'history'>;

/** Monitors this node's network and logs when a problem starts or ends. */
export class NetworkMonitor {
  readonly #host: Host;
  readonly #addresses: () => readonly InterfaceAddress[];
  /** The host's addresses at the last successful poll. */
  #present: readonly InterfaceAddress[] = [];
  /** The network interface on which this node's IP address was last seen. */
  #lastInterface: string | undefined;
  /** The value that the counter of unroutable datagrams had when this node last received traffic from a member. */
  #lostBefore = 0;
  #reported: NetworkProblems = new Map();
  #skipped = 0;

  constructor(host: Host, addresses = hostAddresses) {
    this.#host = host;
    this.#addresses = addresses;
  }

  /** Checks the network now, and then periodically until the cluster shuts down. */
  start(): void {
    for (const { text, next } of bridgeProblems(this.#host, this.#addresses))
      this.#host.log.write('WARN', 'agent', `${text}; ${next}`);
    this.check();
    repeat(this.#host.clock, POLL_INTERVAL_MS, () => this.poll(), this.#host.cluster.signal);
  }

  /**
   * Checks the network, but skips most checks while the network appears healthy. Listing the interfaces at every poll
   * would account for 5% of an idle agent's work.
   */
  poll(): void {
    const { heardAt = Number.NEGATIVE_INFINITY } = this.#host.cluster.peerHealth();
    const seemsHealthy = this.#reported.size === 0 && this.#host.clock.now() - heardAt <= RECENT_MS;
    this.#skipped = seemsHealthy && this.#skipped < SKIPPED_POLLS ? this.#skipped + 1 : 0;
    if (this.#skipped === 0) this.check();
  }

  /** Warnings about network problems and incompatible peers. Any warning means the member list may be out of date. */
  warnings(): readonly string[] {
    const peers = incompatiblePeers(this.#host.cluster).map(({ text, next }) => `${text}; ${next}`);
    return [...this.problems().values(), ...peers];
  }

  /** Logs the problems that have started or ended since the last check. */
  check(): void {
    const { cluster, log, history } = this.#host;
    if (cluster.state !== 'alive') return;
    const found = this.problems();
    for (const [what, text] of found) {
      if (this.#reported.has(what)) continue;
      log.write('WARN', 'agent', text);
      history.network(false, text);
    }
    for (const what of this.#reported.keys()) {
      if (found.has(what)) continue;
      log.write('INFO', 'agent', OVER[what]);
      history.network(true, OVER[what]);
    }
    this.#reported = found;
  }

  /** Returns the current problems. Isolation is listed first, because an isolated node's other data may be stale. */
  problems(): NetworkProblems {
    const address = this.#lostAddress();
    const peers = this.#silence();
    return new Map([
      ...(peers === undefined ? [] : [['peers', peers] as const]),
      ...(address === undefined ? [] : [['address', address] as const]),
    ]);
  }

  /**
   * Returns a message if this node's IP address has disappeared from the host, or if the interface with that address is
   * down.
   */
  #lostAddress(): string | undefined {
    const own = this.#ownAddress();
    const addresses = this.#hostAddresses();
    const found = addresses.find(({ ip }) => sameIp(ipBytes(ip) ?? NO_BYTES, own));
    if (found !== undefined) this.#lastInterface = found.name;
    // An address that was never on a local interface cannot be lost. Such an address belongs to a router or is an
    // unlisted loopback address.
    if (found !== undefined || this.#lastInterface === undefined) return undefined;
    const isUp = addresses.some(({ name }) => name === this.#lastInterface);
    const why = isUp
      ? `${this.#lastInterface} no longer has that address`
      : `${this.#lastInterface} is down or has no address`;
    return `this node has lost its address ${ipText(own)}: ${why}; see 'ip address'`;
  }

  /** Lists the host's addresses. The call can fail if no file descriptor is free, or in a sandbox without netlink. */
  #hostAddresses(): readonly InterfaceAddress[] {
    try {
      this.#present = this.#addresses();
    } catch {
      // Keep the result of the last poll.
    }
    return this.#present;
  }

  /** The bind address, or the advertised address if the node binds to a wildcard. */
  #ownAddress(): Uint8Array {
    const { cluster } = this.#host;
    const { ip } = cluster.bindAddress;
    const bound = WILDCARDS.includes(ip) ? undefined : ipBytes(ip);
    return bound ?? cluster.localMember().addr;
  }

  #hasPeers(): boolean {
    const { cluster } = this.#host;
    const self = cluster.localMember().name;
    return cluster
      .members()
      .some((member) => member.name !== self && member.status !== 'left' && !isAbsentEphemeral(member));
  }

  #silence(): string | undefined {
    const { cluster, config } = this.#host;
    const { heardAt } = cluster.peerHealth();
    const lost = cluster.counters().get(UNREACHABLE) ?? 0;
    const at = this.#host.clock.now();
    if (heardAt === undefined || !isNetworkSilent(at, heardAt, maxSilenceMs(config())) || !this.#hasPeers()) {
      this.#lostBefore = lost;
      return undefined;
    }
    const now = this.#host.now();
    const since = clockTime(new Date(now.getTime() - (at - heardAt)), now);
    const why = lost > this.#lostBefore ? '; this host has no route to some or all members' : '';
    return `this node has received no gossip since ${since}, so its member list may be out of date${why}`;
  }
}

/** Formats a time as `14:02`, preceded by the date unless that date is today. */
function clockTime(date: Date, now: Date): string {
  const [day = '', time = ''] = logTime(date).split(' ');
  const [today] = logTime(now).split(' ');
  return `${day === today ? '' : `${day} `}${time.slice(0, 5)}`;
}
