import type { Millis } from '../../../base/machine.ts';
import type { ExchangeResult } from './exchanges.ts';

/** The maximum time for which handlers and renderers wait for the settings after the agent has joined. */
export const MAX_LOOKUP_MS: Millis = 30_000;
export const MAX_LOOKUP_PEERS = 16;
const CONCURRENT_PEERS = 3;
const RETRY_MS: Millis = 1_000;

export interface LookupParts {
  /** The other alive members that run reeve, in random order. */
  shuffledPeers(): readonly string[];
  exchange(members: readonly string[]): void;
  /** True if a member has announced settings, but this member does not have a copy yet. */
  isCopyMissing(): boolean;
  finished(): void;
}

/**
 * A lookup is the first comparison that an agent makes after starting: the agent compares this member's copy with the
 * copies on its peers. A peer's copy is current if that peer has finished its own lookup. The lookup ends as soon as a
 * peer with a current copy has answered. If no peer has a current copy, as after a restart of the whole cluster, the
 * lookup ends after asking up to `MAX_LOOKUP_PEERS` peers.
 */
export class Lookup {
  readonly #parts: LookupParts;
  #state: 'idle' | 'running' | 'done' = 'idle';
  #candidates: string[] = [];
  readonly #asked = new Set<string>();
  #giveUpAt: Millis = Number.POSITIVE_INFINITY;
  #retryAt: Millis = Number.POSITIVE_INFINITY;

  constructor(parts: LookupParts) {
    this.#parts = parts;
  }

  get state(): 'idle' | 'running' | 'done' {
    return this.#state;
  }

  /** Starts the lookup. Does nothing if the lookup has already started, or if there is no member to ask. */
  start(now: Millis): void {
    if (this.#state !== 'idle' || !this.#pickCandidates()) return;
    this.#state = 'running';
    this.#giveUpAt = now + MAX_LOOKUP_MS;
    this.#askMore(now);
  }

  exchanged(now: Millis, member: string, result: ExchangeResult): void {
    if (typeof result === 'object' && result.isCurrent && !result.copy.isEmpty) this.finish();
    else if (this.#asked.delete(member) && this.#state === 'running') this.#askMore(now);
  }

  finish(): void {
    if (this.#state === 'done') return;
    this.#state = 'done';
    this.#parts.finished();
  }

  nextDeadline(): Millis {
    return this.#state === 'running' ? Math.min(this.#giveUpAt, this.#retryAt) : Number.POSITIVE_INFINITY;
  }

  tick(now: Millis): void {
    if (now < this.nextDeadline()) return;
    this.#retryAt = Number.POSITIVE_INFINITY;
    if (now >= this.#giveUpAt) {
      this.finish();
      return;
    }
    this.#pickCandidates();
    this.#askMore(now);
  }

  #pickCandidates(): boolean {
    this.#candidates = this.#parts.shuffledPeers().slice(0, MAX_LOOKUP_PEERS);
    return this.#candidates.length > 0;
  }

  #askMore(now: Millis): void {
    const next = this.#candidates.splice(0, CONCURRENT_PEERS - this.#asked.size);
    for (const member of next) this.#asked.add(member);
    this.#parts.exchange(next);
    if (this.#asked.size > 0) return;
    if (this.#parts.isCopyMissing()) this.#retryAt = now + RETRY_MS;
    else this.finish();
  }
}
