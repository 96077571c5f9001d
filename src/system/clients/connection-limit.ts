// Enforces a server's connection limit so that no client can lock the others out.

import type { Socket } from 'node:net';
import type { Millis } from '../../base/machine.ts';

/**
 * While the limiter decides which connections to evict, the server may have twice its limit, but at most this many
 * connections above the limit.
 */
const MAX_SURPLUS = 256;

/**
 * The limit on output that clients have not read yet, summed over all clients. The limit is needed because hundreds of
 * clients can request the member list of a large cluster at once.
 */
const MAX_UNREAD_BYTES = 128 * 1024 * 1024;

/**
 * The average number of clients that one check for unread output may visit. A server with more clients skips checks,
 * because a burst of requests would otherwise take quadratic time and delay the answers to probes.
 */
const MAX_VISITS_PER_CHECK = 256;

/** Why a client was dropped: the client was the newest, was idle, or had the most unread output. */
export type DropReason = 'newest' | 'idle' | 'unread';

export interface LimitedClient {
  readonly socket: Socket;
  /**
   * The peer's user id, if that id can be determined. The lookup is slow, so the id is looked up only when
   * needed.
   */
  readonly user: () => Promise<number | undefined>;
  /** The time when the client became idle. Undefined while the client is being served or has open streams. */
  readonly idleSince: Millis | undefined;
}

export class ConnectionLimiter<C extends LimitedClient> {
  readonly #clients = new Set<C>();
  readonly #limit: number;
  readonly #maxUnreadBytes: number;
  readonly #drop: (client: C, why: DropReason) => void;
  #isEvicting = false;
  #allowedVisits = 0;

  /** @param drop disconnects an evicted client */
  constructor(
    limit: number,
    drop: (client: C, why: DropReason) => void,
    maxUnreadBytes: number = MAX_UNREAD_BYTES,
  ) {
    this.#maxUnreadBytes = maxUnreadBytes;
    this.#limit = limit;
    this.#drop = drop;
  }

  get size(): number {
    return this.#clients.size;
  }

  /** True if so many clients are connecting that the server must refuse new clients without looking up their user IDs. */
  get isOverloaded(): boolean {
    return this.#clients.size >= this.#limit + Math.min(this.#limit, MAX_SURPLUS);
  }

  [Symbol.iterator](): IterableIterator<C> {
    return this.#clients.values();
  }

  add(client: C): void {
    this.#clients.add(client);
    if (this.#clients.size > this.#limit) void this.#evict();
  }

  delete(client: C): void {
    this.#clients.delete(client);
  }

  /**
   * While the total unread output exceeds the limit, drops the clients that have the most unread output. Call this
   * method before sending more output.
   */
  dropSlowClients(): void {
    this.#allowedVisits += MAX_VISITS_PER_CHECK;
    if (this.#allowedVisits < this.#clients.size) return;
    this.#allowedVisits = 0;
    let unread = 0;
    for (const { socket } of this.#clients) unread += socket.writableLength;
    while (unread > this.#maxUnreadBytes) {
      const [slowest] = [...this.#clients].sort((a, b) => b.socket.writableLength - a.socket.writableLength);
      if (slowest === undefined) return;
      unread -= slowest.socket.writableLength;
      this.#clients.delete(slowest);
      this.#drop(slowest, 'unread');
    }
  }

  /**
   * Disconnects the clients that exceed the limit. Looking up a client's user is slow, so the lookup is postponed until
   * this method runs.
   */
  async #evict(): Promise<void> {
    if (this.#isEvicting) return;
    this.#isEvicting = true;
    while (this.#clients.size > this.#limit) {
      const clients = [...this.#clients];
      const counted = await Promise.all(clients.map(counting));
      const present = counted.filter(({ client }) => this.#clients.has(client));
      for (const { client } of surplus(present, this.#limit)) {
        this.#clients.delete(client);
        this.#drop(client, client === clients.at(-1) ? 'newest' : 'idle');
      }
    }
    this.#isEvicting = false;
  }
}

async function counting<C extends LimitedClient>(client: C): Promise<CountedClient & { readonly client: C }> {
  const user = await client.user();
  const owner = user === undefined ? (client.socket.remoteAddress ?? '') : String(user);
  return { client, owner, isTrusted: isOurs(user), idleSince: client.idleSince };
}

/** True for root and the agent's user, who may connect without an auth key. */
export function isOurs(user: number | undefined): boolean {
  return user === 0 || (user !== undefined && user === process.getuid?.());
}

export interface CountedClient {
  /** The client's owner: a local user or a remote host. */
  readonly owner: string;
  /** True for root and the agent's user. */
  readonly isTrusted: boolean;
  /** The time when the client became idle. Undefined while the client is being served or has open streams. */
  readonly idleSince: Millis | undefined;
}

/**
 * Chooses which clients to evict when there are more than `limit`. `clients` must be in connection order. Untrusted
 * users are evicted first, so that such users cannot lock out root or the agent's user. Eviction starts with
 * the owner that has the most clients. Of that owner's clients, the client that has been idle longest is
 * chosen. If that owner has no idle client, the owner's newest client is chosen.
 */
export function surplus<C extends CountedClient>(clients: readonly C[], limit: number): readonly C[] {
  const left = new Set(clients);
  const chosen: C[] = [];
  while (left.size > limit) {
    const untrusted = [...left].filter(({ isTrusted }) => !isTrusted);
    const next = nextToEvict(untrusted.length > 0 ? untrusted : [...left]);
    if (next === undefined) break;
    left.delete(next);
    chosen.push(next);
  }
  return chosen;
}

function nextToEvict<C extends CountedClient>(clients: readonly C[]): C | undefined {
  const owned = new Map<string, C[]>();
  for (const client of clients) {
    owned.getOrInsert(client.owner, []).push(client);
  }
  let slowest: readonly C[] = [];
  for (const held of owned.values()) if (held.length > slowest.length) slowest = held;
  let idlest: C | undefined;
  for (const client of slowest) {
    if ((client.idleSince ?? Infinity) < (idlest?.idleSince ?? Infinity)) idlest = client;
  }
  return idlest ?? slowest.at(-1);
}
