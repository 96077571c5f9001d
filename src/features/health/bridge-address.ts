import type { HealthProblem } from '../../api/health.ts';
import { STOP_AND_START } from '../../api/reload.ts';
import { ipText } from '../../base/address.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { containerBridgeOf, hostAddresses } from '../../runtime/network/interfaces.ts';
import type { HealthConfig } from './config.ts';

/**
 * Reports a problem if the agent automatically chose an address that belongs to a container bridge. An explicitly
 * configured address is not reported.
 */
export function bridgeProblems(
  { cluster, config }: Pick<FeatureHost<HealthConfig>, 'cluster' | 'config'>,
  addresses = hostAddresses,
): readonly HealthProblem[] {
  const { advertise, bind } = config();
  if (advertise !== undefined || !['0.0.0.0', '::'].includes(bind.ip)) return [];
  const ip = ipText(cluster.localMember().addr) ?? '';
  let bridge: string | undefined;
  try {
    bridge = containerBridgeOf(ip, addresses());
  } catch {
    // Listing the interfaces fails if no file descriptor is free; report no problem in that case.
  }
  if (bridge === undefined) return [];
  const text = `this node advertises ${ip}, the address of the container bridge ${bridge}, which other hosts usually cannot reach`;
  const next = `the agent moves when another interface gets a private address; if none will, set -advertise or -bind to an address that the other members can reach, and ${STOP_AND_START}`;
  return [{ what: 'advertise', severity: 'warning', text, next }];
}
