import type { Release } from '../base/release.ts';
import type { EnvelopeConfig } from '../wire/envelope.ts';
import type { Keyring } from '../wire/keyring.ts';
import { MAX_PUSH_PULL_NODES, type Moved } from './messages/messages.ts';

/** The names of memberlist's three timing profiles (memberlist.md 5). */
export type ProfileName = 'lan' | 'wan' | 'local';

/** Timings and fan-outs of a profile. Durations are milliseconds. */
export interface SwimProfile {
  /** The timeout for connecting, and for each direction of a stream exchange. */
  readonly tcpTimeoutMs: number;
  /** The number of relays that are asked to ping a member after a direct ping to that member times out. */
  readonly indirectChecks: number;
  readonly retransmitMult: number;
  readonly suspicionMult: number;
  readonly suspicionMaxTimeoutMult: number;
  /** The interval between periodic push/pulls (anti-entropy). 0 disables these push/pulls. */
  readonly pushPullIntervalMs: number;
  /** The interval between probes. 0 disables failure detection. */
  readonly probeIntervalMs: number;
  readonly probeTimeoutMs: number;
  /** The exclusive upper limit of the local health score (Lifeguard's saturation limit). */
  readonly awarenessMaxMultiplier: number;
  /** The interval between gossip rounds. 0 disables gossip. */
  readonly gossipIntervalMs: number;
  readonly gossipNodes: number;
  readonly gossipToTheDeadTimeMs: number;
}

export const PROFILES = {
  lan: {
    tcpTimeoutMs: 10_000,
    indirectChecks: 3,
    retransmitMult: 4,
    suspicionMult: 4,
    suspicionMaxTimeoutMult: 6,
    pushPullIntervalMs: 30_000,
    probeIntervalMs: 1_000,
    probeTimeoutMs: 500,
    awarenessMaxMultiplier: 8,
    gossipIntervalMs: 200,
    gossipNodes: 3,
    gossipToTheDeadTimeMs: 30_000,
  },
  wan: {
    tcpTimeoutMs: 30_000,
    indirectChecks: 3,
    retransmitMult: 4,
    suspicionMult: 6,
    suspicionMaxTimeoutMult: 6,
    pushPullIntervalMs: 60_000,
    probeIntervalMs: 5_000,
    probeTimeoutMs: 3_000,
    awarenessMaxMultiplier: 8,
    gossipIntervalMs: 500,
    gossipNodes: 4,
    gossipToTheDeadTimeMs: 60_000,
  },
  local: {
    tcpTimeoutMs: 1_000,
    indirectChecks: 1,
    retransmitMult: 2,
    suspicionMult: 3,
    suspicionMaxTimeoutMult: 6,
    pushPullIntervalMs: 15_000,
    probeIntervalMs: 1_000,
    probeTimeoutMs: 200,
    awarenessMaxMultiplier: 8,
    gossipIntervalMs: 100,
    gossipNodes: 3,
    gossipToTheDeadTimeMs: 15_000,
  },
} as const satisfies Readonly<Record<ProfileName, SwimProfile>>;

/**
 * Lifeguard's three extensions of SWIM (arXiv 1707.00788, IV). With all three extensions off, the protocol is plain
 * SWIM. Every agent runs all three extensions, which are not configurable. Simulations disable the extensions to
 * measure their effect.
 */
export interface LifeguardParts {
  /**
   * Local Health Aware Probe. A worse health score lengthens the probe interval, and relays send nacks. If this
   * extension is off, the score stays 0 and no nacks are requested.
   */
  readonly localHealth: boolean;
  /**
   * Local Health Aware Suspicion: a suspicion starts with the maximum timeout, and gossiped confirmations shorten the
   * timeout. If this extension is off, the minimum timeout always applies and confirmations are ignored.
   */
  readonly dynamicSuspicion: boolean;
  /**
   * Buddy System: a probe of a suspected member carries the suspicion. If this extension is off, the member learns of
   * the suspicion only through gossip.
   */
  readonly buddySystem: boolean;
}

/**
 * reeve's extensions of memberlist's failure detection. Every agent runs these extensions, which are not configurable.
 * If all the extensions are off, a node handles claims about members as memberlist does. Simulations use such nodes in
 * place of Serf agents.
 */
export interface DeathParts {
  /**
   * Pings a suspected member before declaring it dead. Also verifies a claim if the claim's sender was recently
   * partitioned, or if this node is partitioned itself (memberlist.md 4.10).
   */
  readonly asksBack: boolean;
  /**
   * Enables fast failure checks, which detect a failure before the suspicion times out (memberlist.md 4.11). Neighbours
   * keep connections to each other, and such a connection closes when a process exits. In addition, relays probe a
   * member that does not answer.
   */
  readonly inquests: boolean;
  /** Probes many members at once when several members are suspect (memberlist.md 4.14). */
  readonly parallelProbes?: boolean;
}

/** A parsed CIDR range such as `10.0.0.0/8`. The network prefix is the first `bits` bits of `addr`. */
export interface Cidr {
  readonly addr: Uint8Array;
  readonly bits: number;
}

/** The configuration of the gossip layer, fixed at construction. */
export interface SwimConfig extends SwimProfile {
  readonly name: string;
  /**
   * The advertised address, as 4 or 16 bytes. A node must never switch between these encodings, because peers treat the
   * two encodings of one IPv4 address as a name conflict (memberlist.md 1.2).
   */
  readonly addr: Uint8Array;
  /** The incarnation that this node had before it restarted. The first announcement uses the next incarnation. */
  readonly lastIncarnation?: number;
  /** The address changes of this node before it restarted. */
  readonly moved?: Moved | undefined;
  /** The advertised port. */
  readonly port: number;
  /** The listening port. If a received message contains port 0, this port is used instead. */
  readonly bindPort: number;
  /** The memberlist protocol version in use, 1..5. Protocol 1 selects encryption version 0. */
  readonly protocolVersion: number;
  /** The Serf protocol versions. */
  readonly delegateVersion: readonly [min: number, max: number, current: number];
  /**
   * The reeve release that this node advertises. The release also marks this node as a reeve agent. A node that
   * advertises no release looks like a Serf agent.
   */
  readonly release: Release | undefined;
  readonly disableTcpPings: boolean;
  readonly enableCompression: boolean;
  /** The maximum size of a datagram with broadcasts. */
  readonly udpBufferSize: number;
  /**
   * The encryption keys. If undefined, encryption cannot be enabled later. If empty, encryption is off until a key is
   * installed.
   */
  readonly keyring: Keyring | undefined;
  readonly gossipVerifyIncoming: boolean;
  readonly gossipVerifyOutgoing: boolean;
  /** Cluster label, at most 255 bytes; empty for none. */
  readonly label: Uint8Array;
  readonly skipInboundLabelCheck: boolean;
  /** The address ranges that members may have. An empty list allows every address. */
  readonly cidrsAllowed: readonly Cidr[];
  /**
   * How long a member must be dead before a node at another address may take over the member's name. 0 means that the
   * name is never taken over.
   */
  readonly deadNodeReclaimTimeMs: number;
  /** The maximum number of members. The limit bounds the memory that a bad peer can consume by announcing members. */
  readonly membersLimit: number;
  readonly lifeguard: LifeguardParts;
  readonly deaths: DeathParts;
  /**
   * True if eager push is enabled. Eager push sends new broadcasts immediately to the successors on the rings. Without
   * eager push, broadcasts wait for the next gossip round, as in memberlist. Agents always enable eager push.
   * Simulations disable eager push to measure its effect.
   */
  readonly newsAtOnce: boolean;
}

/**
 * The options that do not depend on the profile. The values match memberlist and Serf, with one exception: a node at
 * another address may take over a dead member's name. Serf never allows such a takeover. If a host returns with a new
 * address, Serf rejects the host until every member has forgotten the host.
 */
export const SWIM_DEFAULTS = {
  protocolVersion: 2,
  delegateVersion: [2, 5, 5],
  release: undefined,
  disableTcpPings: false,
  enableCompression: true,
  udpBufferSize: 1400,
  keyring: undefined,
  gossipVerifyIncoming: true,
  gossipVerifyOutgoing: true,
  label: new Uint8Array(0),
  skipInboundLabelCheck: false,
  cidrsAllowed: [],
  deadNodeReclaimTimeMs: 30_000,
  // Peers refuse a push/pull that lists more members than this.
  membersLimit: MAX_PUSH_PULL_NODES,
  lifeguard: { localHealth: true, dynamicSuspicion: true, buddySystem: true },
  deaths: { asksBack: true, inquests: true, parallelProbes: true },
  newsAtOnce: true,
} as const satisfies Partial<SwimConfig>;

/**
 * Copies the configuration into an object literal. With spread syntax, V8 would give each copy a separate hidden class.
 * Field access is faster if the configurations of all nodes in a process share one hidden class.
 */
export function plainConfig(config: SwimConfig): Required<SwimConfig> {
  return {
    tcpTimeoutMs: config.tcpTimeoutMs,
    indirectChecks: config.indirectChecks,
    retransmitMult: config.retransmitMult,
    suspicionMult: config.suspicionMult,
    suspicionMaxTimeoutMult: config.suspicionMaxTimeoutMult,
    pushPullIntervalMs: config.pushPullIntervalMs,
    probeIntervalMs: config.probeIntervalMs,
    probeTimeoutMs: config.probeTimeoutMs,
    awarenessMaxMultiplier: config.awarenessMaxMultiplier,
    gossipIntervalMs: config.gossipIntervalMs,
    gossipNodes: config.gossipNodes,
    gossipToTheDeadTimeMs: config.gossipToTheDeadTimeMs,
    name: config.name,
    addr: config.addr,
    lastIncarnation: config.lastIncarnation ?? 0,
    moved: config.moved,
    port: config.port,
    bindPort: config.bindPort,
    protocolVersion: config.protocolVersion,
    delegateVersion: config.delegateVersion,
    release: config.release,
    disableTcpPings: config.disableTcpPings,
    enableCompression: config.enableCompression,
    udpBufferSize: config.udpBufferSize,
    keyring: config.keyring,
    gossipVerifyIncoming: config.gossipVerifyIncoming,
    gossipVerifyOutgoing: config.gossipVerifyOutgoing,
    label: config.label,
    skipInboundLabelCheck: config.skipInboundLabelCheck,
    cidrsAllowed: config.cidrsAllowed,
    deadNodeReclaimTimeMs: config.deadNodeReclaimTimeMs,
    membersLimit: config.membersLimit,
    lifeguard: config.lifeguard,
    deaths: config.deaths,
    newsAtOnce: config.newsAtOnce,
  };
}

/** True if eager push is enabled and gossip is not turned off. */
export function usesEagerPush({ newsAtOnce, gossipIntervalMs, gossipNodes }: SwimConfig): boolean {
  return newsAtOnce && gossipIntervalMs > 0 && gossipNodes > 0;
}

/** The options that the codec needs. The keyring is shared, so key changes take effect immediately. */
export function envelopeOf(config: SwimConfig): EnvelopeConfig {
  return {
    label: config.label,
    skipInboundLabelCheck: config.skipInboundLabelCheck,
    keyring: config.keyring,
    verifyIncoming: config.gossipVerifyIncoming,
    verifyOutgoing: config.gossipVerifyOutgoing,
    compression: config.enableCompression,
    protocolVersion: config.protocolVersion,
  };
}
