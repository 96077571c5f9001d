import type { HealthProblem } from '../api/health.ts';
import { hostPort, ipText } from '../base/address.ts';
import type { FeatureHost } from '../feature/host.ts';
import { PROFILES } from '../swim/config.ts';
import type { HealthConfig } from './config.ts';

/** A member is probed about once per probe interval, at random. These limits, in intervals, make a false report unlikely. */
const MAX_INTERVALS_UNTIL_FIRST_PING = 6;
const MAX_INTERVALS_BETWEEN_PINGS = 15;

/** Reports why the other members do not list this node as alive, although this node reaches them. */
export function visibilityProblems({
  clock,
  cluster,
  config,
}: Pick<FeatureHost<HealthConfig>, 'clock' | 'cluster' | 'config'>): readonly HealthProblem[] {
  const { visibility, detours, live } = cluster.peerHealth();
  if (visibility?.joinedAt === undefined || live <= 1) return [];
  const { joinedAt, udpAt = -Infinity, tcpAt = -Infinity, listedAt, isUnlisted } = visibility;
  const { addr, port } = cluster.localMember();
  const own = hostPort({ ip: ipText(addr) ?? '', port });
  const problem = (what: string, text: string, next: string): readonly HealthProblem[] => [
    { what, severity: 'critical', text: `the other members do not list this node as alive: ${text}`, next },
  ];
  if (listedAt !== undefined) {
    const next = `wait: the name becomes free 30 s ('dead_node_reclaim_time') after that address has failed; if an agent still runs there, rename one of the two`;
    return problem('unlisted', `its name is still reserved for ${hostPort(listedAt)}`, next);
  }
  if (isUnlisted)
    return problem(
      'unlisted',
      `they ignore its address ${own}`,
      "check 'cidrs_allowed' on the other members",
    );
  const reachedAt = Math.max(udpAt, tcpAt);
  const limit = Number.isFinite(reachedAt) ? MAX_INTERVALS_BETWEEN_PINGS : MAX_INTERVALS_UNTIL_FIRST_PING;
  const intervals =
    (clock.now() - Math.max(joinedAt, reachedAt)) / PROFILES[config().profile].probeIntervalMs;
  // If no outbound connection works either, the node is isolated, which is a problem of its own.
  if (intervals <= limit || ![...detours.values()].includes('tcp')) return [];
  const next =
    "set 'interface' or 'advertise' to a network that they can reach and restart the service, or open the gossip port for TCP and UDP on this host";
  return problem('advertise', `they cannot reach its advertised address ${own}`, next);
}
