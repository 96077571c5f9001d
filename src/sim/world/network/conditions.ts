import type { Address, Millis } from '../../../base/machine.ts';

/** What the network does to traffic; may be changed while a world runs. Probabilities are 0..1. */
export interface NetworkConditions {
  latencyMs: Millis;
  /** The maximum of a uniformly distributed extra delay, which can reorder datagrams. */
  jitterMs: Millis;
  /** Mean of an exponential tail upon that; most datagrams are quick and a few are very late. */
  tailMs: Millis;
  /** Share of datagrams that vanish. Streams lose nothing; `streamLatencyMs` is what retransmissions cost them. */
  loss: number;
  /** Share of datagrams that arrive twice. */
  duplicate: number;
  /** Share of datagrams with a few bytes flipped. */
  corrupt: number;
  /** Larger datagrams vanish, as where fragments are filtered. */
  mtuBytes: number;
  /** The share of connections that are refused although a process listens. */
  streamRefuse: number;
  /** Share of connections reset in the middle of an exchange. */
  streamCut: number;
  /** Share of connections that open and then carry nothing in one direction. */
  streamHalfOpen: number;
  /** Mean of an exponential delay of stream bytes beyond a datagram's. */
  streamLatencyMs: Millis;
}

/** A good network: a millisecond one way, nothing lost. */
export const IDEAL_CONDITIONS: Readonly<NetworkConditions> = {
  latencyMs: 1,
  jitterMs: 0,
  tailMs: 0,
  loss: 0,
  duplicate: 0,
  corrupt: 0,
  mtuBytes: Number.POSITIVE_INFINITY,
  streamRefuse: 0,
  streamCut: 0,
  streamHalfOpen: 0,
  streamLatencyMs: 0,
};

/** True where nothing passes from one address to another. */
export type Cut = (from: Address, to: Address) => boolean;

/** A partition is between machines: every port of an IP lies on the same side. */
function ipsOf(addresses: readonly Address[]): ReadonlySet<string> {
  return new Set(addresses.map(({ ip }) => ip));
}

/** Partitions these addresses from all others in both directions. They still reach each other. */
export function separate(addresses: readonly Address[]): Cut {
  const side = ipsOf(addresses);
  return (from, to) => side.has(from.ip) !== side.has(to.ip);
}

export function blockInbound(addresses: readonly Address[]): Cut {
  const side = ipsOf(addresses);
  return (from, to) => side.has(to.ip) && !side.has(from.ip);
}

export function blockOutbound(addresses: readonly Address[]): Cut {
  const side = ipsOf(addresses);
  return (from, to) => side.has(from.ip) && !side.has(to.ip);
}
