import type { JoinInfo } from '../api/join-info.ts';
import { hostPort, ipText } from '../base/address.ts';
import { encodeBase64 } from '../base/base64.ts';
import { isEphemeral } from '../events/ephemeral.ts';
import type { Feature } from '../feature/feature.ts';
import type { FeatureHost } from '../feature/host.ts';
import { listKeyrings } from './keyrings.ts';

/** More addresses would keep a token usable for longer, but each adds ten characters. */
const MAX_ADDRESSES = 4;
/** Longer than the probe interval of every profile. */
const MAX_PING_AGE_MS = 6_000;

/** Provides the contents of a join token, and the keys of all members. */
export function joinInfoFeature({ clock, cluster, config }: FeatureHost<{ readonly label: string }>) {
  // A reload does not change the label that the node uses.
  const { label } = config();
  const joinInfo = (): JoinInfo => {
    const self = cluster.localMember();
    const others = cluster
      .members()
      .filter(({ name, status }) => status === 'alive' && name !== self.name)
      // Permanent hosts keep a token usable for longer.
      .sort((a, b) => +isEphemeral(a) - +isEphemeral(b) || (a.name < b.name ? -1 : 1));
    const addresses = [self, ...others]
      .slice(0, MAX_ADDRESSES)
      .map(({ addr, port }) => hostPort({ ip: ipText(addr) ?? '', port }));
    const { udpAt, tcpAt } = cluster.peerHealth().visibility ?? {};
    const reachedOver = Object.entries({ udp: udpAt, tcp: tcpAt }).flatMap(([protocol, at]) =>
      at !== undefined && clock.now() - at <= MAX_PING_AGE_MS ? [protocol] : [],
    );
    return { keys: cluster.resumeState().keys.map(encodeBase64), label, addresses, reachedOver };
  };
  const keyrings = async () => ({ members: await listKeyrings(cluster) });
  return { operations: { 'join-info': joinInfo, keyrings } } satisfies Feature;
}
