import { ipBytes } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import type { Address } from '../../base/machine.ts';
import { RELEASE } from '../../base/release.ts';
import { MAX_PROTOCOL, SERF_DEFAULTS, type SerfConfig } from '../../serf/config.ts';
import type { RestoredConfig } from '../../serf/snapshot/snapshot.ts';
import { PROFILES, type ProfileName, SWIM_DEFAULTS, type SwimConfig } from '../../swim/config.ts';
import type { Keyring } from '../../wire/keyring.ts';

/** The configuration of a simulated node. Omitted fields have the agent's defaults. */
export interface SimNodeConfig {
  /** The timing profile. The default is `lan`. */
  readonly profile?: ProfileName;
  /** The Serf protocol version, from 2 to 5. The default is 5. */
  readonly protocolVersion?: number;
  /** Encryption keys of 16, 24 or 32 bytes, primary first. Keys installed later survive a restart. */
  readonly keys?: readonly Uint8Array[];
  readonly tags?: Readonly<Record<string, string>>;
  /** Overrides for the profile's gossip configuration. */
  readonly swim?: Partial<Omit<SwimConfig, 'name' | 'addr' | 'port' | 'bindPort' | 'keyring'>>;
  /** Overrides for the defaults of the Serf layer. */
  readonly serf?: Partial<Omit<SerfConfig, 'swim' | 'tags' | 'persistKeyring'>>;
  /**
   * If false, no snapshot is kept and a restarted node knows no members. The default is true.
   */
  readonly snapshot?: boolean;
}

/** The state that can change between restarts of a node. */
export interface BootState {
  readonly tags: ReadonlyMap<string, string>;
  readonly keyring: Keyring | undefined;
  readonly earlier: RestoredConfig | undefined;
  readonly persistKeyring: SerfConfig['persistKeyring'];
}

/** Builds the full configuration of a node at an address, in the same way as the real agent. */
export function nodeConfig(
  name: string,
  address: Address,
  config: SimNodeConfig,
  boot: BootState,
): SerfConfig {
  const addr = ipBytes(address.ip);
  assert(addr !== undefined, `${address.ip} must be an IP address`);
  return {
    ...SERF_DEFAULTS,
    protocolVersion: config.protocolVersion ?? MAX_PROTOCOL,
    ...config.serf,
    ...boot.earlier,
    tags: boot.tags,
    persistKeyring: boot.persistKeyring,
    swim: {
      ...PROFILES[config.profile ?? 'lan'],
      ...SWIM_DEFAULTS,
      release: RELEASE,
      ...config.swim,
      name,
      addr,
      port: address.port,
      bindPort: address.port,
      keyring: boot.keyring,
    },
  };
}
