import type { OwnerReport } from '../../../api/duties.ts';
import type { HealthProblem } from '../../../api/health.ts';
import type { ServiceCatalog } from '../../../api/services.ts';
import { listed } from '../../../base/format.ts';
import type { Millis } from '../../../base/machine.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import { isNetworkSilent } from '../../../feature-api/cluster-facts.ts';
import { readiness } from '../../../feature-api/readiness.ts';
import type { NodeHandle } from '../../../runtime/node-handle.ts';
import { distance } from '../../../serf/coordinates/vivaldi/coordinate.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import { clusterView, failingServices, lostServices } from '../core/cluster-view.ts';
import { Isolation } from '../core/isolation.ts';
import { lazy } from '../core/lazy.ts';
import { Minority } from '../core/minority.ts';
import type { ClusterView } from '../core/view.ts';

const PARTITION_ADVICE =
  "check this node's network; if a member is really down, run 'reeve force-leave NAME'";

export interface ClusterAccess {
  readonly cluster: Pick<NodeHandle, 'members' | 'localMember' | 'peerHealth' | 'coordinate'>;
  readonly services: ServiceCatalog;
  readonly clock: Clock;
  readonly hasCoordinates: boolean;
  /** This agent counts as isolated after it has received nothing for this long. */
  readonly maxSilenceMs: Millis;
  /** True once this agent has received the member list of a cluster, or if this agent has no cluster to join. */
  readonly hasJoined: () => boolean;
  /** True if the host of a failed member refused connections to the agent's port. */
  readonly hasExited: (node: string) => boolean;
  /** What the latest view has retained. A view that starts during an isolation, after a reload or a restart, continues it. */
  readonly latest: { retained: ReadonlySet<string> };
  readonly ownerReports: (duty: string) => readonly OwnerReport[];
}

/**
 * Maintains the view from which DNS and the Consul API answer. Updates the view when the members or the service catalog
 * change.
 */
export class LiveView {
  readonly #host: ClusterAccess;
  readonly #onChange: () => void;
  readonly #isolation: Isolation;
  readonly #minority = new Minority();
  #version: number;
  readonly #checkReady: () => boolean;
  #isReady = false;
  #state: {
    readonly view: ClusterView;
    readonly failing: () => readonly string[];
    readonly lost: () => readonly string[];
  };

  constructor(host: ClusterAccess, onChange: () => void) {
    this.#host = host;
    this.#onChange = onChange;
    this.#checkReady = readiness(host);
    this.#isolation = new Isolation(host.latest.retained);
    this.#version = host.services.version;
    this.#state = this.#build();
  }

  get current(): ClusterView {
    return this.#state.view;
  }

  /**
   * False until the view is complete for the first time. An incomplete view would cause NXDOMAIN answers for names that
   * exist.
   */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Updates the view if the catalog has changed. This method is cheap enough to call before each query. */
  refresh(): void {
    const hasBecomeReady = !this.#isReady && this.#checkReady();
    this.#isReady ||= hasBecomeReady;
    if (hasBecomeReady || this.#version !== this.#host.services.version) this.#rebuild();
  }

  /**
   * Updates the view like `refresh`, and also detects when this agent is no longer isolated, or enters or leaves a
   * minority. The catalog does not report those changes.
   */
  poll(): void {
    this.refresh();
    if (this.#isolation.retained.size > 0 && this.#updateIsolation()) this.#rebuild();
    if (this.#minority.hasFailures && this.#updateMinority()) this.#rebuild();
  }

  problems(): readonly HealthProblem[] {
    this.refresh();
    if (!this.#isReady)
      return [
        warning(
          'DNS answers SERVFAIL, because this node has not yet received the members and services of its cluster',
          "check the join addresses with 'reeve config show'",
        ),
      ];
    const failing = this.#state.failing();
    const problems: HealthProblem[] = [];
    if (failing.length > 0) {
      const text = `DNS returns failing instances of ${listed(failing)}, because no instance passes its checks`;
      problems.push(
        warning(text, "run 'reeve services' to find the instances, and 'reeve checks' on their hosts"),
      );
    }
    const lost = this.#state.lost();
    if (lost.length > 0) {
      const text = `DNS returns the last healthy instances of ${listed(lost)} although their members have failed, because this node has lost contact with most members and cannot know whether they are down`;
      problems.push(warning(text, PARTITION_ADVICE));
    }
    const { retained } = this.#isolation;
    if (this.#host.cluster.members().some((member) => retained.has(member.name) && !isEphemeral(member))) {
      const text =
        'DNS still lists failed members, because they failed while this node could not reach any member';
      problems.push(warning(text, PARTITION_ADVICE));
    }
    return problems;
  }

  #updateIsolation(members = this.#host.cluster.members()): boolean {
    const { cluster, clock, maxSilenceMs, hasExited, latest } = this.#host;
    const now = clock.now();
    const isSilent = isNetworkSilent(now, cluster.peerHealth().heardAt, maxSilenceMs);
    const hasChanged = this.#isolation.update(now, { members, isSilent, maxSilenceMs, hasExited });
    latest.retained = this.#isolation.retained;
    return hasChanged;
  }

  #updateMinority(members = this.#host.cluster.members()): boolean {
    const { cluster, clock, maxSilenceMs } = this.#host;
    const { suspects } = cluster.peerHealth();
    return this.#minority.update(clock.now(), { members, suspects, maxSilenceMs });
  }

  #rebuild(): void {
    this.#version = this.#host.services.version;
    this.#state = this.#build();
    this.#onChange();
  }

  #build() {
    const { cluster, services: catalog, ownerReports } = this.#host;
    const members = cluster.members();
    this.#updateIsolation(members);
    this.#updateMinority(members);
    const self = cluster.localMember().name;
    const distanceTo = (node: string): number => distanceBetween(this.#host, self, node);
    const view = clusterView({
      self,
      members,
      catalog,
      isolation: this.#isolation,
      minority: this.#minority,
      ownerReports,
      distanceTo,
    });
    return { view, failing: lazy(() => failingServices(view)), lost: lazy(() => lostServices(view)) };
  }
}

/** Estimates the round-trip time between two members. Returns `Infinity` if it is unknown. */
export function distanceBetween(
  { cluster, hasCoordinates }: ClusterAccess,
  from: string,
  to: string,
): number {
  const [a, b] = hasCoordinates ? [cluster.coordinate(from), cluster.coordinate(to)] : [];
  return a === undefined || b === undefined ? Infinity : distance(a, b);
}

function warning(text: string, next: string): HealthProblem {
  return { what: 'dns', severity: 'warning', text, next };
}
