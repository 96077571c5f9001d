import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { Death } from '../findings.ts';
import type { SuspectPings } from '../probe/suspect-pings.ts';
import type { FailureClaim } from './claims.ts';
import { fixedSuspicion, Suspicion, suspicionBounds } from './suspicion-timeout.ts';
import type { MemberRecord } from './table.ts';

/**
 * The suspicions under way. Each ends with a question to the suspected member, so that nobody is declared dead who would
 * answer. The question is part of the time that a suspicion lasts (memberlist.md 4.10).
 */
export class Suspicions {
  readonly #context: SwimContext;
  readonly #suspectPings: SuspectPings;
  /** Acts on a death that nobody contradicts. */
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

  /** Starts the clock of a member that is suspected from now on. */
  begin(now: Millis, { name, from }: FailureClaim): void {
    const { config, members } = this.#context;
    const bounds = suspicionBounds(config, members.size);
    const { dynamicSuspicion } = config.lifeguard;
    const suspicion = new Suspicion(now, from, dynamicSuspicion ? bounds : fixedSuspicion(bounds));
    this.#byName.set(name, suspicion);
    this.#arm(name, suspicion.expiresAt, now);
  }

  /** One more accuser may shorten the suspicion; false when it tells nothing new. */
  confirm(now: Millis, { name, from }: FailureClaim): boolean {
    const suspicion = this.#byName.get(name);
    if (suspicion === undefined || !suspicion.confirm(from)) return false;
    this.#arm(name, suspicion.expiresAt, now);
    return true;
  }

  /** Whether it lives is known: no clock runs any more, and no answer is awaited. Returns what the suspicion was. */
  forget(name: string, now: Millis): Pick<Death, 'confirmations' | 'tookMs'> | undefined {
    const suspicion = this.#byName.get(name);
    this.#suspectPings.drop(name);
    if (suspicion === undefined) return undefined;
    this.#byName.delete(name);
    this.#context.deadlines.cancel(`suspicion:${name}`);
    return { confirmations: suspicion.confirmers, tookMs: now - suspicion.startedAt };
  }

  /** True once for each accuser of a suspected member, up to some. */
  isNewConfirmer({ name, from }: FailureClaim): boolean {
    return this.#byName.get(name)?.isNewConfirmer(from) === true;
  }

  /** Asks a member whether a claim is true; its silence declares it dead. False when too many are being asked. */
  pingSuspect(now: Millis, { facts }: MemberRecord, claim: FailureClaim): boolean {
    return this.#suspectPings.ask(now, facts, claim, (at, { name, incarnation, from }, isAnswered) => {
      const suspicion = this.#byName.get(name);
      // It was told of the accusation and refutes it. Should the refutation not reach us, it is asked again.
      if (isAnswered) {
        if (suspicion !== undefined) this.#arm(name, at + suspicion.minMs, at);
      } else if (suspicion !== undefined) this.#expired(at, name);
      // Its silence is what we have seen ourselves, so that the others need not ask again.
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
    const { config, members } = this.#context;
    const known = members.get(name);
    if (known === undefined) return;
    const claim = { name, incarnation: known.incarnation, from: config.name };
    if (!this.pingSuspect(now, known, claim)) this.#expired(now, name);
  }

  /** A suspicion's time is over (memberlist.md 4.5, fire). */
  #expired(now: Millis, name: string): void {
    const { config, members, counters, trace } = this.#context;
    const suspicion = this.#byName.get(name);
    const known = members.get(name);
    if (suspicion === undefined) return;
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
