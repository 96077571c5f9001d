import { ipBytes, ipText, sameIp } from '../base/address.ts';
import { NO_BYTES } from '../base/bytes.ts';
import type { Millis } from '../base/machine.ts';
import { incompatiblePeers } from '../discovery/incompatible-peers.ts';
import { maxSilenceMs } from '../feature/cluster-facts.ts';
import type { FeatureHost } from '../feature/host.ts';
import { logTime } from '../log/log-rate-limit.ts';
import { hostAddresses, type InterfaceAddress } from '../runtime/network/interfaces.ts';
import { systemClock } from '../runtime/system.ts';
import { repeat } from '../system/timers.ts';
import { bridgeProblems } from './bridge-address.ts';

/**
 * What is wrong with this node's own network. A node that is cut off believes what it knew last, and then calls everybody
 * else failed: without a word here, a person would look for the fault at the others.
 */

/** Pause between two looks; a request gets the state of that moment. */
const POLL_INTERVAL_MS = 5_000;

/** Who has heard a member so lately has its address, unless that member is on this host: most looks are left out then. */
const RECENT_MS = 2_000;
const SKIPPED_POLLS = 5;

/** Counts datagrams for which this host has no way out. */
const UNREACHABLE = 'undeliverable:unreachable';

const WILDCARDS = ['0.0.0.0', '::'];

/** What can be wrong, each with a sentence; empty while all is well. */
export type NetworkProblems = ReadonlyMap<'address' | 'peers', string>;

const OVER = {
  address: 'this node has its address again',
  peers: 'this node is receiving traffic from other members again',
} as const satisfies Record<'address' | 'peers', string>;

type Host = Pick<FeatureHost, 'cluster' | 'log' | 'settings' | 'now' | 'history'>;

/** Looks after the network of this node, and tells the log what begins and what is over. */
export class NetworkMonitor {
  readonly #host: Host;
  readonly #addresses: () => readonly InterfaceAddress[];
  readonly #clock: () => Millis;
  /** What the host had when it last told. */
  #present: readonly InterfaceAddress[] = [];
  /** The interface that had the address when it was last seen. */
  #lastInterface: string | undefined;
  /** Datagrams without a route when a member was last heard. */
  #lostBefore = 0;
  #reported: NetworkProblems = new Map();
  #skipped = 0;

  constructor(host: Host, addresses = hostAddresses, clock = systemClock) {
    this.#host = host;
    this.#addresses = addresses;
    this.#clock = clock;
  }

  /** Looks now, and again and again until the cluster ends. */
  start(): void {
    for (const { text, next } of bridgeProblems(this.#host, this.#addresses))
      this.#host.log.write('WARN', 'agent', `${text}; ${next}`);
    this.check();
    repeat(() => this.poll(), POLL_INTERVAL_MS, this.#host.cluster.signal);
  }

  /** Looks, or mostly not while all seems well: to ask the system would be a twentieth of all that a quiet agent does. */
  poll(): void {
    const { heardAt = Number.NEGATIVE_INFINITY } = this.#host.cluster.peerHealth();
    const seemsHealthy = this.#reported.size === 0 && this.#clock() - heardAt <= RECENT_MS;
    this.#skipped = seemsHealthy && this.#skipped < SKIPPED_POLLS ? this.#skipped + 1 : 0;
    if (this.#skipped === 0) this.check();
  }

  /** The problems and the incompatible peers, as sentences. While there are any, the member list may be out of date. */
  warnings(): readonly string[] {
    const peers = incompatiblePeers(this.#host.cluster).map(({ text, next }) => `${text}; ${next}`);
    return [...this.problems().values(), ...peers];
  }

  /** Tells the log what has begun since the last look, and what is over. */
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

  /** What is wrong at this moment; that nobody is heard comes first, for then all else may be out of date. */
  problems(): NetworkProblems {
    const address = this.#lostAddress();
    const peers = this.#silence();
    return new Map([
      ...(peers === undefined ? [] : [['peers', peers] as const]),
      ...(address === undefined ? [] : [['address', address] as const]),
    ]);
  }

  /** Only addresses of interfaces that are up are listed, so a link that is down is seen here too. */
  #lostAddress(): string | undefined {
    const own = this.#ownAddress();
    const addresses = this.#hostAddresses();
    const found = addresses.find(({ ip }) => sameIp(ipBytes(ip) ?? NO_BYTES, own));
    if (found !== undefined) this.#lastInterface = found.name;
    // An address that was never seen here is that of a router, or one of the many that loopback has without listing them.
    if (found !== undefined || this.#lastInterface === undefined) return undefined;
    const isUp = addresses.some(({ name }) => name === this.#lastInterface);
    const why = isUp
      ? `${this.#lastInterface} no longer has that address`
      : `${this.#lastInterface} is down or has no address`;
    return `this node has lost its address ${ipText(own)}: ${why}; see 'ip address'`;
  }

  /** The system refuses to tell without a free descriptor, and in a sandbox without netlink. */
  #hostAddresses(): readonly InterfaceAddress[] {
    try {
      this.#present = this.#addresses();
    } catch {
      // As it was at the last look.
    }
    return this.#present;
  }

  /** Where this node listens, or what it announces when it listens everywhere. */
  #ownAddress(): Uint8Array {
    const { cluster } = this.#host;
    const { ip } = cluster.bindAddress;
    const bound = WILDCARDS.includes(ip) ? undefined : ipBytes(ip);
    return bound ?? cluster.localMember().addr;
  }

  #hasPeers(): boolean {
    const { cluster } = this.#host;
    const self = cluster.localMember().name;
    return cluster.members().some(({ name, status }) => name !== self && status !== 'left');
  }

  #silence(): string | undefined {
    const { cluster, settings } = this.#host;
    const { heardAt } = cluster.peerHealth();
    const lost = cluster.counters().get(UNREACHABLE) ?? 0;
    const silentMs = this.#clock() - (heardAt ?? Number.POSITIVE_INFINITY);
    if (silentMs <= maxSilenceMs(settings()) || !this.#hasPeers()) {
      this.#lostBefore = lost;
      return undefined;
    }
    const now = this.#host.now();
    const since = clockTime(new Date(now.getTime() - silentMs), now);
    const why = lost > this.#lostBefore ? '; this host has no route to some or all members' : '';
    return `this node has received no gossip since ${since}, so its member list may be out of date${why}`;
  }
}

/** `14:02`, with its day in front where that is another one. */
function clockTime(date: Date, now: Date): string {
  const [day = '', time = ''] = logTime(date).split(' ');
  const [today] = logTime(now).split(' ');
  return `${day === today ? '' : `${day} `}${time.slice(0, 5)}`;
}
