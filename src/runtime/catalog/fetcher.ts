import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Counters } from '../../base/counters.ts';
import { isUnsupported } from '../../base/direct.ts';
import type { CodedError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { Random } from '../../base/random.ts';
import { digestOf } from '../../wire/digest.ts';
import { decodeDocument, type ServiceDocument } from './document.ts';

export const MAX_CONCURRENT_FETCHES = 16;

/**
 * The intended interval between two requests that arrive at the same member. Each member delays its first request
 * randomly, so that the members do not all request a new document at once.
 */
const REQUEST_SPACING_MS = 2;
const MAX_SPREAD_MS = 10_000;

/** Possibly no peer has the document of an absent member. */
const MAX_PEER_ATTEMPTS = 8;

const BACKOFF: Backoff = { firstMs: 200, maxMs: 15_000 };

export type FetchSettled = (now: Millis, reply: Uint8Array | CodedError) => void;

export interface FetcherParts {
  readonly random: Random;
  readonly counters: Counters;
  memberCount(): number;
  /** The alive members that announce the digest. The list is empty once the document is no longer needed. */
  sources(digest: string): readonly string[];
  /** Picks another alive reeve agent, because that agent may have fetched the document already. */
  anyPeer(): string | undefined;
  /** Sends a request. The implementation must call `settled` exactly once, and only after `request` has returned. */
  request(member: string, digest: string, settled: FetchSettled): void;
  /** Stores a verified document. Returns false if there is no capacity for the document. */
  store(document: ServiceDocument): boolean;
  unsupported(member: string, digest: string): void;
}

interface Fetch {
  readonly digest: string;
  readonly since: Millis;
  /** The time of the next attempt. The value is `Infinity` while a request is in progress. */
  dueAt: Millis;
  failures: number;
  isOwnerAbsent?: boolean;
}

/** Fetches missing documents, with limited concurrency and exponential backoff. */
export class Fetcher {
  readonly #parts: FetcherParts;
  readonly #fetches = new Map<string, Fetch>();
  #running = 0;
  /** No fetch is due before this time. */
  #earliest: Millis = Number.POSITIVE_INFINITY;

  constructor(parts: FetcherParts) {
    this.#parts = parts;
  }

  /** Returns the digests of the documents that have been missing since `time` or earlier. */
  missingSince(time: Millis): string[] {
    return [...this.#fetches.values()].filter(({ since }) => since <= time).map(({ digest }) => digest);
  }

  /**
   * Schedules the fetch of a document. If the fetch is already waiting for a retry, the retry is moved earlier, because
   * one of the members that announce the document has changed.
   */
  want(now: Millis, digest: string): void {
    const { random, memberCount, sources } = this.#parts;
    const pending = this.#fetches.get(digest);
    if (pending?.dueAt === Number.POSITIVE_INFINITY) return;
    const clients = memberCount() / Math.max(1, sources(digest).length);
    const dueAt = now + random.float() * Math.min(clients * REQUEST_SPACING_MS, MAX_SPREAD_MS);
    if (pending === undefined) this.#fetches.set(digest, { digest, since: now, dueAt, failures: 0 });
    else if (pending.failures > 0)
      Object.assign(pending, { dueAt: Math.min(pending.dueAt, dueAt), failures: 0 });
    this.#earliest = Math.min(this.#earliest, dueAt);
    // Drop obsolete fetches. Otherwise a member that keeps changing its digest would grow `#fetches` without limit
    // while all request slots are busy.
    if (this.#fetches.size > 2 * memberCount() + MAX_CONCURRENT_FETCHES) this.#dropUnneeded();
  }

  /** Schedules a few attempts to fetch an absent member's document from other members. */
  wantFromPeers(now: Millis, digest: string): void {
    this.want(now, digest);
    const pending = this.#fetches.get(digest);
    if (pending !== undefined) pending.isOwnerAbsent = true;
  }

  nextDeadline(): Millis {
    return this.#running < MAX_CONCURRENT_FETCHES ? this.#earliest : Number.POSITIVE_INFINITY;
  }

  /** Starts the fetches that are due, in the order in which they were scheduled. */
  tick(now: Millis): void {
    if (now < this.nextDeadline()) return;
    let earliest = Number.POSITIVE_INFINITY;
    for (const pending of this.#fetches.values()) {
      if (this.#running >= MAX_CONCURRENT_FETCHES) return;
      if (pending.dueAt <= now) this.#start(pending);
      else earliest = Math.min(earliest, pending.dueAt);
    }
    this.#earliest = earliest;
  }

  #dropUnneeded(): void {
    for (const { digest, dueAt } of this.#fetches.values()) {
      if (Number.isFinite(dueAt) && this.#parts.sources(digest).length === 0) this.#fetches.delete(digest);
    }
  }

  #start(pending: Fetch): void {
    const { random, sources, anyPeer, request, counters } = this.#parts;
    const owners = sources(pending.digest);
    const mayAskPeer = pending.isOwnerAbsent === true && pending.failures < MAX_PEER_ATTEMPTS;
    const substitute = owners.length === 0 && mayAskPeer ? anyPeer() : undefined;
    if (owners.length === 0 && substitute === undefined) {
      this.#fetches.delete(pending.digest);
      return;
    }
    // Send every second attempt to a random peer, because the members that announce the document may be overloaded or
    // unreachable from this node.
    const peer = substitute ?? (pending.failures % 2 === 1 ? anyPeer() : undefined);
    const member = peer ?? (owners[random.below(owners.length)] as string);
    pending.dueAt = Number.POSITIVE_INFINITY;
    this.#running += 1;
    counters.add('services-fetches');
    request(member, pending.digest, (now, reply) => this.#settle(now, pending, member, reply));
  }

  #settle(now: Millis, pending: Fetch, member: string, reply: Uint8Array | CodedError): void {
    const { random, counters, store, unsupported } = this.#parts;
    this.#running -= 1;
    // Schedule the retry first, so that the fetch is not left stuck if a catalog listener throws.
    pending.failures += 1;
    const delayMs = backoffMs(BACKOFF, Math.ceil(pending.failures / 2));
    pending.dueAt = now + delayMs * (0.5 + random.float() / 2);
    this.#earliest = Math.min(this.#earliest, pending.dueAt);
    // Move the fetch to the end of the queue, so that unreachable members cannot starve the other fetches.
    this.#fetches.delete(pending.digest);
    this.#fetches.set(pending.digest, pending);
    if (!(reply instanceof Uint8Array)) {
      counters.add('services-fetches-failed');
      if (isUnsupported(reply)) unsupported(member, pending.digest);
    } else if (reply.length === 0) counters.add('services-fetches-failed');
    else if (digestOf(reply) !== pending.digest) counters.add('drop:services-digest');
    else if (store(decodeDocument(reply))) this.#fetches.delete(pending.digest);
  }
}
