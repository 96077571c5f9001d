// Finds the members that failed, left or were removed while this agent was not running. The node never lists such a
// member, so it reports no change.

import type { ServiceCatalog } from '../../api/services.ts';
import type { Millis } from '../../base/machine.ts';
import type { AbsenceEvidence } from '../../events/absence.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Cancel, Clock } from '../../system/platform/clock.ts';
import type { HistoryRecorder, MissedDeparture } from './recorder.ts';

/** If no peer confirms an absence, the member has this long after the start to be found. */
export const GRACE_MS: Millis = 3_000;
/** One review covers a burst of member changes. */
const SETTLE_MS: Millis = 200;

interface Host {
  readonly clock: Pick<Clock, 'after'>;
  readonly history: Pick<HistoryRecorder, 'journal' | 'missed'>;
  /** The catalog reports every change of a member, including those of members that are known only from a roster. */
  readonly services: Pick<ServiceCatalog, 'onChange'>;
  readonly cluster: {
    expectedBack(): readonly MemberInfo[];
    absentSince(name: string): string | undefined;
    readonly directory: { member(name: string): MemberInfo | undefined };
    readonly roster: { evidenceOf(name: string): AbsenceEvidence };
  };
}

/** Adds a history entry whenever the roster contradicts the history. */
export class MissedDepartures {
  readonly #host: Host;
  /** The members of the history or the roster that this node has not seen since its start. */
  readonly #unseen: Set<string>;
  readonly #cancels: readonly Cancel[];
  #cancelReview: Cancel | undefined;
  #isInGrace = true;

  constructor(host: Host) {
    this.#host = host;
    this.#unseen = new Set(host.history.journal.memberNames());
    this.#cancels = [
      host.services.onChange(() => this.#reviewSoon()),
      host.clock.after(GRACE_MS, () => {
        this.#isInGrace = false;
        this.#review();
      }),
    ];
    this.#reviewSoon();
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
    this.#cancelReview?.();
  }

  #reviewSoon(): void {
    this.#cancelReview ??= this.#host.clock.after(SETTLE_MS, () => {
      this.#cancelReview = undefined;
      this.#review();
    });
  }

  #review(): void {
    const { cluster, history } = this.#host;
    const expected = new Map(cluster.expectedBack().map(({ name, status }) => [name, status]));
    for (const name of expected.keys()) this.#unseen.add(name);
    for (const node of this.#unseen) {
      if (cluster.directory.member(node) !== undefined) {
        this.#unseen.delete(node);
        continue;
      }
      const status = expected.get(node);
      const departure =
        status === undefined ? this.#removalOf(node) : this.#absenceOf(node, status === 'left');
      if (departure === undefined) continue;
      if (status === undefined) this.#unseen.delete(node);
      const recorded = history.journal.statusOf(node)?.type;
      const hasEnded = status === undefined && (recorded === undefined || recorded === 'leave');
      if (!hasEnded && recorded !== departure.type) history.missed(departure);
    }
  }

  /** Describes a member that is expected back. Returns undefined if it may merely not have been found yet. */
  #absenceOf(node: string, isStopped: boolean): MissedDeparture | undefined {
    const { cluster } = this.#host;
    if (this.#isInGrace && !cluster.roster.evidenceOf(node).isConfirmed) return undefined;
    return { type: isStopped ? 'leave' : 'failed', node, since: cluster.absentSince(node) };
  }

  /** Describes a member that is not expected back. Returns undefined if nothing shows yet that it is gone. */
  #removalOf(node: string): MissedDeparture | undefined {
    const { hasLeft, isConfirmed } = this.#host.cluster.roster.evidenceOf(node);
    return isConfirmed ? { type: hasLeft ? 'leave' : 'reap', node } : undefined;
  }
}
