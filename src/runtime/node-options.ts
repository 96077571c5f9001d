import { isIP } from 'node:net';
import { getHeapStatistics } from 'node:v8';
import { ipBytes, isMappedV4 } from '../base/address.ts';
import { CodedError } from '../base/errors.ts';
import type { Address } from '../base/machine.ts';
import type { Metrics } from '../base/metrics.ts';
import { RELEASE } from '../base/release.ts';
import { MAX_PROTOCOL, type ResumeState, SERF_DEFAULTS, type SerfConfig } from '../serf/config.ts';
import type { Finding } from '../serf/member-observations.ts';
import { resumedConfig } from '../serf/snapshot/resume.ts';
import type { RestoredConfig } from '../serf/snapshot/snapshot.ts';
import { PROFILES, SWIM_DEFAULTS, type SwimConfig } from '../swim/config.ts';
import type { Findings } from '../swim/findings.ts';
import { isAllowed } from '../swim/members/admission.ts';
import { Keyring } from '../wire/keyring.ts';
import type { ClusterOptions, CoalesceOptions } from './cluster-options.ts';
import {
  hostAddresses,
  isPrivate,
  mappedBytes,
  privateAddress,
  routableAmong,
} from './network/interfaces.ts';
import type { Lookup } from './network/resolve.ts';
import { addressesOn, type Route } from './network/route.ts';

/** Serf's default gossip port. */
const DEFAULT_PORT = 7946;
/** The label's length must fit in one byte (memberlist.md 1.9). */
const MAX_LABEL_BYTES = 255;

/**
 * The heap budget per member. The budget is twice the memory that the largest possible member needs, so that a full
 * member table uses at most half the heap.
 */
const HEAP_BYTES_PER_MEMBER = 8 * 1024;

/** The library's options, and those that only the agent sets. */
export interface NodeOptions extends Omit<ClusterOptions, 'serf' | 'swim'> {
  /** IP addresses that move between hosts. These addresses are never chosen as the default for `advertise`. */
  readonly virtualIps?: readonly string[];
  /** Selects the default for `advertise`. */
  readonly route?: Route | undefined;
  /** Overrides for the default limits and intervals of the Serf layer. */
  readonly serf?: Partial<Omit<SerfConfig, 'swim' | 'tags' | 'saveKeyring' | 'peerStore' | 'isClosed'>>;
  /** Lets the agent rejoin after a graceful stop. */
  readonly peerStore?: SerfConfig['peerStore'];
  /** @internal */
  readonly isClosed?: SerfConfig['isClosed'];
  /** @internal The last step before the node binds its port, after it has read the snapshot. */
  readonly beforeBind?: (() => Promise<void>) | undefined;
  /** Overrides for the profile's gossip configuration. */
  readonly swim?: Partial<
    Omit<SwimConfig, 'name' | 'addr' | 'moved' | 'port' | 'bindPort' | 'keyring' | 'label'>
  >;
  /**
   * Receives measurements as they occur. The metrics have the same names as in Serf. The receiver must return
   * immediately.
   */
  readonly metrics?: Metrics | undefined;
  /**
   * Receives each observation that this node makes about a member, as soon as the observation is made. The callback
   * must return immediately and must not call back into the node.
   */
  readonly onFinding?: Findings<Finding> | undefined;
  /**
   * The state of a node that has just shut down. The new node continues from this state and must have the same name and
   * address. See `NodeHandle.resumeState`.
   */
  readonly resume?: ResumeState | undefined;
  /**
   * Resolves host names in join addresses. This function is called on every join. The default is the system's resolver.
   */
  readonly lookup?: Lookup | undefined;
}

/** Returns the address to bind. Throws ERR_BIND_ADDRESS if the configured address is not an IP address. */
export function bindAddressOf(options: NodeOptions): Address {
  const { ip, port = DEFAULT_PORT } = options.bind ?? { ip: '0.0.0.0' };
  if (isIP(ip) === 0) {
    throw new CodedError(
      'ERR_BIND_ADDRESS',
      `Invalid bind address: "${ip}" is not an IP address; write 10.0.0.1 or ::1`,
    );
  }
  return { ip, port };
}

/** True if the node chooses its own address, which then follows the host. */
export function isAutomatic(options: NodeOptions): boolean {
  return options.advertise === undefined && ['0.0.0.0', '::'].includes(bindAddressOf(options).ip);
}

/**
 * Builds the full configuration of a node bound to `boundPort`, including state restored from an earlier run. Throws a
 * CodedError for invalid options.
 */
export function serfConfigOf(
  options: NodeOptions,
  boundPort: number,
  earlier?: RestoredConfig,
  { keys, tags = SERF_DEFAULTS.tags }: Pick<NodeOptions, 'keys' | 'tags'> = options,
): SerfConfig {
  const { nodeName, profile = 'lan', coalesce } = options;
  const swim: SwimConfig = {
    ...PROFILES[profile],
    ...SWIM_DEFAULTS,
    membersLimit: Math.min(
      SWIM_DEFAULTS.membersLimit,
      Math.floor(getHeapStatistics().heap_size_limit / HEAP_BYTES_PER_MEMBER),
    ),
    release: RELEASE,
    ...withoutUndefined(options.swim),
    name: nodeName,
    ...announced(options, boundPort),
    bindPort: boundPort,
    label: labelBytes(options.label ?? ''),
    keyring: keys === undefined || keys.length === 0 ? undefined : new Keyring(keys, keys[0]),
  };
  const config: SerfConfig = {
    ...SERF_DEFAULTS,
    protocolVersion: MAX_PROTOCOL,
    ...(coalesce === undefined ? {} : coalesceConfig(coalesce)),
    ...withoutUndefined(options.serf),
    ...earlier,
    peerStore: options.peerStore,
    isClosed: options.isClosed,
    tags: new Map(tags),
    swim,
  };
  return options.resume === undefined ? config : resumedConfig(config, options.resume);
}

/** An override that is undefined counts as omitted, and so must not hide the default. */
function withoutUndefined<T extends object>(overrides: T | undefined): Partial<T> {
  const given = Object.entries(overrides ?? {}).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as Partial<T>;
}

/**
 * Returns the advertised address (memberlist.md 6.1). An IPv4 address normally takes 4 bytes. If memberlist chooses the
 * address automatically, memberlist uses the 16-byte IPv4-mapped form instead. Peers compare addresses byte by byte, so
 * a node that replaces a Serf agent must use the same form as that agent.
 */
function announced(options: NodeOptions, boundPort: number): Pick<SwimConfig, 'addr' | 'port'> {
  const bound = bindAddressOf(options).ip;
  const { advertise } = options;
  if (advertise !== undefined) {
    const addr = bytesOfIp(advertise.ip);
    return { addr, port: advertise.port === undefined || advertise.port === 0 ? boundPort : advertise.port };
  }
  if (!isAutomatic(options)) return { addr: bytesOfIp(bound), port: boundPort };
  return { addr: mappedBytes(bytesOfIp(automaticAddress(options))), port: boundPort };
}

/**
 * Chooses among the host's addresses. Only a route or `cidrsAllowed` can select a public address.
 *
 * @throws CodedError `ERR_NO_PRIVATE_ADDRESS`
 */
export function automaticAddress(options: NodeOptions, find = hostAddresses): string {
  const { route, virtualIps = [], swim: { cidrsAllowed = [] } = {} } = options;
  const own = () => find().filter(({ ip }) => !virtualIps.includes(ip));
  const { ip: bindIp } = bindAddressOf(options);
  if (route === undefined && cidrsAllowed.length === 0) return privateAddress(bindIp, own);
  const allowed = own().filter(({ ip }) => isAllowed(bytesOfIp(ip), cidrsAllowed));
  const [onRoute] = route === undefined ? [] : addressesOn(route, allowed);
  if (onRoute !== undefined) return onRoute.ip;
  if (allowed.some(({ ip }) => isPrivate(ip))) return privateAddress(bindIp, () => allowed);
  const [inRange] = cidrsAllowed.length === 0 ? [] : routableAmong(allowed);
  return inRange?.ip ?? privateAddress(bindIp, own);
}

/** Parses an IP into bytes. An IPv4-mapped address yields four bytes. */
function bytesOfIp(ip: string): Uint8Array {
  const bytes = ipBytes(ip);
  if (bytes === undefined) {
    throw new CodedError('ERR_ADVERTISE_ADDRESS', `Invalid advertise address: "${ip}" is not an IP address`);
  }
  return isMappedV4(bytes) ? bytes.slice(-4) : bytes;
}

function labelBytes(label: string): Uint8Array {
  const bytes = Buffer.from(label, 'utf8');
  if (bytes.length <= MAX_LABEL_BYTES) return bytes;
  throw new CodedError(
    'ERR_LABEL_SIZE',
    `the cluster label has ${bytes.length} bytes, but the limit is ${MAX_LABEL_BYTES} bytes`,
  );
}

/** Translates the library's public names. The agent sets the fields of `SerfConfig` directly. */
function coalesceConfig(coalesce: CoalesceOptions): Partial<SerfConfig> {
  return {
    coalescePeriodMs: coalesce.memberPeriodMs,
    quiescentPeriodMs: coalesce.memberQuiescentMs,
    userCoalescePeriodMs: coalesce.userPeriodMs,
    userQuiescentPeriodMs: coalesce.userQuiescentMs,
    userEventHoldMs: coalesce.userHoldMs ?? SERF_DEFAULTS.userEventHoldMs,
  };
}
