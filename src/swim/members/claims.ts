import { ipText } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { copyBytes, equalBytes } from '../../base/bytes.ts';
import type { SwimConfig } from '../config.ts';
import type { MemberFacts } from '../delegate.ts';
import type { Death, Unanswered } from '../findings.ts';
import { decodeAlive, type Moved } from '../messages/messages.ts';
import type { SwimMemberRow } from './row.ts';
import { isSameVersion, knownVersions, ownVersions } from './versions.ts';

/** A claim that a member is alive, received in a datagram or a push/pull. */
export interface AliveClaim {
  readonly facts: MemberFacts;
  readonly incarnation: number;
  /**
   * True if this node is announcing itself, at startup or after a metadata change. Such a claim is accepted instead of
   * being refuted.
   */
  readonly bootstrap: boolean;
  readonly moved?: Moved | undefined;
  /** How the member itself has just shown that it is running. `join` is a push/pull that lists no other member. */
  readonly proof?: 'join' | 'push-pull' | 'ack' | undefined;
}

/** A suspect or dead claim; `from` is the suspecting node. */
export interface FailureClaim {
  readonly name: string;
  readonly incarnation: number;
  readonly from: string;
  /** The failed probe, if this node raised the claim. */
  readonly unanswered?: Unanswered;
  readonly death?: Death;
}

/** The fields that occur both in an alive message and in a node entry of a push/pull. */
type FactFields = Pick<MemberFacts, 'addr' | 'port' | 'meta' | 'vsn'>;
/** The options that determine how a port in a message is interpreted. */
type PortConfig = Pick<SwimConfig, 'bindPort' | 'protocolVersion'>;

/**
 * A cache of the latest facts about each member. The cache helps because peers repeat the same facts indefinitely. The
 * cache also lets all nodes of a simulated cluster share one facts object per member. The cache may be cleared whenever
 * it is full.
 */
const lastFacts = new Map<string, MemberFacts>();
const MAX_SHARED = 65_536;
/** Names and metadata that exceed these limits are not cached, so that a hostile peer cannot fill the memory. */
const MAX_SHARED_NAME = 255;
const MAX_SHARED_META = 512;

/**
 * Builds a member's facts from a message. If the IP address is invalid, the address is left empty and the claim is
 * refused later. If the message has port 0, this node's own port is used instead. Under protocol 1, this node's own
 * port is always used (memberlist.md 2.2, 3.2 row 0b).
 */
export function factsOf(message: FactFields, name: string, config: PortConfig): MemberFacts {
  const { addr, meta } = message;
  const port = message.port === 0 || config.protocolVersion < 2 ? config.bindPort : message.port;
  const vsn = knownVersions(message.vsn);
  const known = lastFacts.get(name);
  if (known !== undefined && isSame(known, { addr, port, meta, vsn })) return known;
  const ip = ipText(addr) ?? '';
  const facts = { name, addr, port, meta: intern(meta), vsn: intern(vsn), address: { ip, port } };
  if (ip === '' || name.length > MAX_SHARED_NAME || meta.length > MAX_SHARED_META) return facts;
  if (lastFacts.size >= MAX_SHARED) lastFacts.clear();
  lastFacts.set(name, facts);
  return facts;
}

/** Drops a purged member from the cache, which would otherwise grow with every new name. */
export function forgetFacts(name: string): void {
  lastFacts.delete(name);
}

/** A direct-mapped cache of version and tag bytes, which most members share. */
const common = new Array<Uint8Array | undefined>(256).fill(undefined);

/**
 * Returns a shared copy of these bytes. Sharing saves memory, because an array object is several times larger than the
 * bytes that it holds.
 */
function intern(bytes: Uint8Array): Uint8Array {
  if (bytes.length > MAX_SHARED_META) return bytes;
  const place = slotOf(bytes) & (common.length - 1);
  const known = common[place];
  if (known !== undefined && equalBytes(known, bytes)) return known;
  common[place] = bytes;
  return bytes;
}

/** An alive claim and its encoding. */
interface Decoded {
  readonly body: Uint8Array;
  readonly claim: AliveClaim;
}

/**
 * A direct-mapped cache of decoded alive claims. Gossip repeats the same few claims, and a lookup is several times
 * faster than decoding.
 */
const decoded = new Array<Decoded | undefined>(4_096).fill(undefined);
/**
 * Only this many bytes at each end of a message are hashed. They contain the address and the port, but neither the
 * incarnation nor the tags. A member's claim therefore replaces its earlier one, instead of filling another slot.
 */
const HASHED_BYTES = 23;
const MAX_DECODED_BYTES = 1_024;

function slotOf(body: Uint8Array): number {
  const count = Math.min(HASHED_BYTES, body.length);
  const tail = body.length - count;
  let hash = 0;
  for (let i = 0; i < count; i += 1) hash = (Math.imul(hash, 257) + (body[i] as number)) | 0;
  for (let i = 0; i < count; i += 1) hash = (Math.imul(hash, 257) + (body[tail + i] as number)) | 0;
  return (hash ^ (hash >>> 15)) & (decoded.length - 1);
}

/** Decodes an alive message; `body` excludes the type byte. Throws WireError. */
export function readAlive(body: Uint8Array, config: PortConfig): AliveClaim {
  const place = slotOf(body);
  const known = decoded[place];
  // Bypass the cache under protocol 1, which replaces the port in the message with this node's own port.
  if (known !== undefined && config.protocolVersion >= 2 && equalBytes(known.body, body)) return known.claim;
  const alive = decodeAlive(body);
  const facts = factsOf(alive, alive.node, config);
  const claim = { facts, incarnation: alive.incarnation, bootstrap: false, moved: alive.moved };
  // Do not cache a claim whose port was replaced by this node's port. All nodes in the process share the cache, so
  // another node would get the claim with this node's port instead of the other node's port.
  if (alive.port === facts.port && body.length <= MAX_DECODED_BYTES) {
    decoded[place] = { body: copyBytes(body), claim };
  }
  return claim;
}

function isSame(a: FactFields, b: FactFields): boolean {
  if (a.port !== b.port || !equalBytes(a.addr, b.addr)) return false;
  return equalBytes(a.meta, b.meta) && equalBytes(a.vsn, b.vsn);
}

export function ownFacts(config: SwimConfig, meta: Uint8Array): MemberFacts {
  const { name, addr, port } = config;
  const ip = ipText(addr);
  assert(ip !== undefined, 'the address of this node must be an IP address');
  return { name, addr, port, meta, vsn: ownVersions(config), address: { ip, port } };
}

/**
 * Records a member's reeve release from a later claim. An earlier claim may have lacked the release if a Serf agent
 * relayed that claim.
 */
export function learnRelease(known: SwimMemberRow, { facts, incarnation }: AliveClaim): void {
  const { vsn, meta } = known.facts;
  if (incarnation !== known.incarnation || facts.vsn.length <= vsn.length) return;
  if (isSameVersion(vsn, facts.vsn) && equalBytes(meta, facts.meta)) known.facts = facts;
}
