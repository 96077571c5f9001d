import type { Address, Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';

/** Members listened for; the one that died first gives way. */
const MAX_VOICES = 1_024;
/** Datagrams that were under way when a member died, or that announce its return, say nothing. */
const GRACE_MS = 3_000;
/** How often the same member is told of. */
const REPEAT_MS = 60_000;

interface Voice {
  readonly name: string;
  /** When it first spoke after its death. */
  since: Millis;
  toldAt: Millis;
}

/**
 * Notices members that are held for dead and still send: they cannot hear us, or do not hear that they are accused. Kept only for
 * whoever explains our verdicts.
 */
export class Voices {
  readonly #context: SwimContext;
  /** By address. */
  readonly #dead = new Map<string, Voice>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  /** A member is held for dead. */
  died(name: string, address: Address): void {
    if (this.#context.onFinding === undefined) return;
    const voice = { name, since: Number.NaN, toldAt: Number.NEGATIVE_INFINITY };
    keepNewest(this.#dead, keyOf(address), voice, MAX_VOICES);
  }

  /** A datagram has come. */
  heard(now: Millis, from: Address): void {
    if (this.#dead.size === 0) return;
    const key = keyOf(from);
    const voice = this.#dead.get(key);
    if (voice === undefined) return;
    if (this.#context.members.get(voice.name)?.status !== 'dead') {
      this.#dead.delete(key);
      return;
    }
    if (Number.isNaN(voice.since)) voice.since = now;
    if (now - voice.since < GRACE_MS || now - voice.toldAt < REPEAT_MS) return;
    voice.toldAt = now;
    this.#context.onFinding?.({ type: 'speaks', node: voice.name });
  }
}

function keyOf({ ip, port }: Address): string {
  return `${ip} ${port}`;
}
