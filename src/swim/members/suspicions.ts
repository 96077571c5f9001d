import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { Death } from '../findings.ts';
import type { SuspectPings } from '../probe/suspect-pings.ts';
import type { FailureClaim } from './claims.ts';
import { fixedSuspicion, Suspicion, suspicionBounds } from './suspicion-timeout.ts';
import type { SwimMemberRow } from './table.ts';

/**
 * Tracks the active suspicions. At the end of each suspicion, this node pings the suspected member directly, so that a
 * responsive member is never declared dead. The time for this ping is included in the suspicion timeout (memberlist.md
 * 4.10).
 */
export class Suspicions {
  readonly #context: SwimContext;
  readonly #suspectPings: SuspectPings;
  /** Declares a member dead after an unrefuted suspicion. */
  readonly #declare: (now: Millis, claim: FailureClaim) => void;
  readonly #byName = new Map<string, Suspicion>();

  constructor(
    context: SwimContext,
    suspectPings: SuspectPings,
    declare: (now: Millis, claim: FailureClaim) => void,
  ) {
    this.#context = context;
    this.#suspectPings = suspectPings;
    this.#declare = declare;
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** Starts the suspicion timer for a member. */
  begin(now: Millis, { name, from }: FailureClaim): void {
    const { config, members } = this.#context;
    const bounds = suspicionBounds(config, members.size);
    const { dynamicSuspicion } = config.lifeguard;
    const suspicion = new Suspicion(now, from, dynamicSuspicion ? bounds : fixedSuspicion(bounds));
    this.#byName.set(name, suspicion);
    this.#arm(name, suspicion.expiresAt, now);
  }

  /** Records a confirmation, which may shorten the suspicion. Returns false if the confirmation has no effect. */
  confirm(now: Millis, { name, from }: FailureClaim): boolean {
    const suspicion = this.#byName.get(name);
    if (suspicion === undefined || !suspicion.confirm(from)) return false;
    this.#arm(name, suspicion.expiresAt, now);
    return true;
  }

  /**
   * Cancels the timer and any pending ping, because the member's status is settled. Returns the suspicion's number of
   * confirmations and its duration.
   */
  forget(name: string, now: Millis): Pick<Death, 'confirmations' | 'tookMs'> | undefined {
    const suspicion = this.#byName.get(name);
    this.#suspectPings.drop(name);
    if (suspicion === undefined) return undefined;
    this.#byName.delete(name);
    this.#context.deadlines.cancel(`suspicion:${name}`);
    return { confirmations: suspicion.confirmers, tookMs: now - suspicion.startedAt };
  }

  /**
   * Records the node that made the claim. Returns false if that node was already recorded, or if the list of confirmers
   * is full.
   */
  isNewConfirmer({ name, from }: FailureClaim): boolean {
    return this.#byName.get(name)?.isNewConfirmer(from) === true;
  }

  /**
   * Pings a member to verify a claim. Declares the member dead if the member does not answer. Returns false if too many
   * pings are pending.
   */
  pingSuspect(now: Millis, { facts }: SwimMemberRow, claim: FailureClaim): boolean {
    return this.#suspectPings.ask(now, facts, claim, (at, { name, incarnation, from }, isAnswered) => {
      const suspicion = this.#byName.get(name);
      // The ping carried the suspicion, so the member will refute the suspicion. If the refutation is lost, the member
      // is pinged again.
      if (isAnswered) {
        if (suspicion !== undefined) this.#arm(name, at + suspicion.minMs, at);
      } else if (suspicion !== undefined) this.#expired(at, name);
      // Name this node as the source of the dead claim. This node saw the ping fail, so peers need not verify the claim
      // again.
      else {
        const death = { proof: 'silent', by: from } as const;
        this.#declare(at, { name, incarnation, from: this.#context.config.name, death });
      }
    });
  }

  #arm(name: string, expiresAt: Millis, now: Millis): void {
    const { config, deadlines } = this.#context;
    const { asksBack } = config.deaths;
    const at = Math.max(now, asksBack ? expiresAt - config.probeTimeoutMs : expiresAt);
    deadlines.set(`suspicion:${name}`, at, (due) =>
      asksBack ? this.#askOnceMore(due, name) : this.#expired(due, name),
    );
  }

  #askOnceMore(now: Millis, name: string): void {
    const { config, members, awareness } = this.#context;
    const known = members.get(name);
    // Pings from every member would add to the load. They are still needed after a partition, to prompt refutations.
    if (known === undefined || (awareness.isBatching(now) && this.#postpones(now, name))) return;
    const claim = { name, incarnation: known.incarnation, from: config.name };
    if (!this.pingSuspect(now, known, claim)) this.#expired(now, name);
  }

  /**
   * While hosts are overloaded or boot in bulk, confirmations only show that the member is slow. The suspicion then
   * lasts until the overload ends, but no longer than an unconfirmed suspicion would.
   */
  #postpones(now: Millis, name: string): boolean {
    const { config, awareness } = this.#context;
    const latest = this.#byName.get(name)?.latestAt ?? now;
    const until = Math.min(now + config.probeIntervalMs + config.probeTimeoutMs, latest);
    const isOverloaded = awareness.isStrained(now) || awareness.isBatching(now);
    if (!isOverloaded || until - config.probeTimeoutMs <= now) return false;
    this.#arm(name, until, now);
    return true;
  }

  /** Handles an expired suspicion timer (memberlist.md 4.5, fire). */
  #expired(now: Millis, name: string): void {
    const { config, members, counters, trace } = this.#context;
    const suspicion = this.#byName.get(name);
    const known = members.get(name);
    if (suspicion === undefined || this.#postpones(now, name)) return;
    this.#byName.delete(name);
    if (known === undefined || known.status !== 'suspect' || known.since !== suspicion.startedAt) return;
    counters.add('suspicion:expired');
    if (suspicion.isUnderconfirmed) counters.metrics?.count('memberlist.degraded.timeout', 1);
    trace?.note({
      level: 'INFO',
      source: 'memberlist',
      message: 'Marking as failed, suspect timeout reached',
      text: `Marking ${name} as failed, suspect timeout reached (${suspicion.confirmations} peer confirmations)`,
      fields: { node: name, confirmations: suspicion.confirmations },
    });
    const { confirmers: confirmations, startedAt } = suspicion;
    const tookMs = now - startedAt;
    const death = { proof: 'timeout', by: config.name, confirmations, tookMs } as const;
    this.#declare(now, { name, incarnation: known.incarnation, from: config.name, death });
  }
}
