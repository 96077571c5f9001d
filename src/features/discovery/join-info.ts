import type { JoinInfo } from '../../api/join-info.ts';
import type { MemberKeyring } from '../../api/keyrings.ts';
import { hostPort, ipText } from '../../base/address.ts';
import { encodeBase64 } from '../../base/base64.ts';
import { membersWithAbsent } from '../../events/absence.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { NodeHandle } from '../../runtime/node-handle.ts';

/** More addresses would keep a token usable for longer, but each adds ten characters. */
const MAX_ADDRESSES = 4;
/** Longer than the probe interval of every profile. */
const MAX_PING_AGE_MS = 6_000;

/** Provides the contents of a join token, and the keys of all members. */
export function joinInfoFeature({
  clock,
  cluster,
  config,
  hasPeersSetAside,
}: FeatureHost<{ readonly label: string }>) {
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
    const keys = cluster.installedKeys().map(encodeBase64);
    return { keys, label, addresses, reachedOver, ...(hasPeersSetAside?.() && { hasPeersSetAside: true }) };
  };
  const keyrings = async () => ({ members: await listKeyrings(cluster) });
  return { operations: { 'join-info': joinInfo, keyrings } } satisfies Feature;
}

/** Asks every member for its keys. The result also has the silent members, and the absent members that are expected back. */
async function listKeyrings(
  cluster: Pick<NodeHandle, 'keys' | 'members' | 'expectedBack'>,
): Promise<MemberKeyring[]> {
  const { listings } = await cluster.keys({ action: 'list', detailed: true });
  return membersWithAbsent(cluster).flatMap(({ name, status, expectedBack }): MemberKeyring[] => {
    const listing = listings?.get(name);
    if (listing === undefined) return expectedBack === false ? [] : [{ name, isAbsent: status !== 'alive' }];
    const { result, message, keys, storage } = listing;
    if (!result || message !== '') return [{ name, isAbsent: false, error: message }];
    return [{ name, isAbsent: false, keys, ...(storage ? { hasFile: storage === 'file' } : {}) }];
  });
}
