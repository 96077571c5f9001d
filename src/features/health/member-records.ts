import type { MemberListRecord, MemberRecord } from '../../api/health.ts';
import { ipText } from '../../base/address.ts';
import { membersWithAbsent } from '../../events/absence.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { statusOriginOf } from '../../runtime/history/reader.ts';
import { type Coordinate, distance, isCompatible } from '../../serf/coordinates/vivaldi/coordinate.ts';
import { Plane } from '../../serf/coordinates/vivaldi/plane.ts';
import type { HealthConfig } from './config.ts';
import type { NetworkMonitor } from './network-monitor.ts';

const MS_PER_SECOND = 1_000;

interface Parts extends Pick<FeatureHost<HealthConfig>, 'cluster' | 'config' | 'now' | 'history'> {
  readonly network: Pick<NetworkMonitor, 'problems'>;
}

/** Builds the member list of the API, including round-trip times and map positions. */
export class MemberRecords {
  readonly #parts: Parts;
  readonly #plane = new Plane();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  list(): MemberListRecord {
    const { cluster, now, network } = this.#parts;
    const { name: self } = cluster.localMember();
    const members = membersWithAbsent(cluster);
    const own = this.#coordinateOf(self);
    const places = new Map<string, Coordinate>();
    for (const { name } of members) {
      const place = this.#coordinateOf(name);
      if (own !== undefined && place !== undefined && isCompatible(own, place)) places.set(name, place);
    }
    const drawn = this.#plane.draw([...places.values()].map(({ vec }) => vec));
    const positions = new Map([...places.keys()].map((name, i) => [name, drawn[i]]));
    return {
      node: self,
      now: now().toISOString(),
      warnings: [...network.problems().values()],
      members: members.map((member) => {
        const { name } = member;
        const place = places.get(name);
        const position = positions.get(name)?.map(milliseconds) as MemberRecord['position'];
        return Object.assign(this.#record(member), {
          self: name === self,
          ...(name !== self && own && place && { rtt_ms: milliseconds(distance(own, place)) }),
          ...(position && { position }),
        });
      }),
    };
  }

  /** The estimated round trip to a member that has answered a probe. */
  rttMs(name: string): number | undefined {
    const own = this.#coordinateOf(this.#parts.cluster.localMember().name);
    const other = this.#coordinateOf(name);
    return own && other && isCompatible(own, other) ? milliseconds(distance(own, other)) : undefined;
  }

  #coordinateOf(name: string): Coordinate | undefined {
    const { cluster, config } = this.#parts;
    return config().values.disable_coordinates ? undefined : cluster.coordinate(name);
  }

  #record(member: MemberInfo): Omit<MemberRecord, 'self'> {
    const { name, addr, port, status, tags, agent = '' } = member;
    const { since, reportedBy } = statusOriginOf(this.#parts.history.journal, member);
    return {
      name,
      address: ipText(addr) ?? '',
      port,
      status,
      ...(member.expectedBack !== undefined && { expected_back: member.expectedBack }),
      ...(since !== undefined && { since }),
      ...(reportedBy !== undefined && { reported_by: reportedBy }),
      tags: Object.fromEntries(tags),
      agent,
    };
  }
}

/** Converts seconds to milliseconds, rounded to the microsecond. */
function milliseconds(seconds: number): number {
  return Number((seconds * MS_PER_SECOND).toFixed(3));
}
