import type { Socket } from 'node:net';
import type { Millis } from '../../base/machine.ts';

/** Keeps the clients of a server within their limit, so that nobody can lock the others out. */

/** Up to this many times the limit are accepted, for the moment it takes to find out who must go. */
const ADMITTED_TIMES = 2;

/**
 * What all clients together may leave unread. Each can be sent the list of a large cluster, and hundreds can ask for it at
 * once.
 */
const MAX_UNREAD_BYTES = 128 * 1024 * 1024;

/** Why a client has no room: it came last, made room for another, or left most unread. */
export type DropReason = 'newest' | 'idle' | 'unread';

/** One connection to a server. */
export interface LimitedClient {
  readonly socket: Socket;
  /** The user at the other end, where that can be known; asked only when it matters, because that takes a while. */
  readonly user: () => Promise<number | undefined>;
  /** Since when it is the client's turn; undefined while it is served or has streams. */
  readonly idleSince: Millis | undefined;
}

/** The clients that are connected. */
export class ConnectionLimiter<C extends LimitedClient> {
  readonly #clients = new Set<C>();
  readonly #limit: number;
  readonly #maxUnreadBytes: number;
  readonly #drop: (client: C, why: DropReason) => void;
  #isEvicting = false;

  /** @param drop disconnects a client that has no room any more */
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

  /** True when so many come at once that they are to be refused unseen. */
  get isOverloaded(): boolean {
    return this.#clients.size >= ADMITTED_TIMES * this.#limit;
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

  /** To be called before a client is sent more. Disconnects those that leave most unread, while it is too much. */
  dropSlowClients(): void {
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

  /** Disconnects the clients above the limit. Who they are is looked up only now, because that takes a while. */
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

/** Root and the user of the agent need no key. */
export function isOurs(user: number | undefined): boolean {
  return user === 0 || (user !== undefined && user === process.getuid?.());
}

export interface CountedClient {
  /** Who it belongs to: a user of this host, or another host. */
  readonly owner: string;
  /** Root, or the user of the agent. */
  readonly isTrusted: boolean;
  /** Undefined for a client that is being served or has streams. */
  readonly idleSince: Millis | undefined;
}

/**
 * Chooses the clients above `limit`; `clients` are in the order they connected. Strangers go before root and the agent's
 * user, so that strangers cannot lock those out. The owner with the most clients loses one first: the one that has been
 * idle for longest, or the newest if all are busy.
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
    const others = owned.get(client.owner);
    if (others === undefined) owned.set(client.owner, [client]);
    else others.push(client);
  }
  let slowest: readonly C[] = [];
  for (const held of owned.values()) if (held.length > slowest.length) slowest = held;
  let idlest: C | undefined;
  for (const client of slowest) {
    if ((client.idleSince ?? Infinity) < (idlest?.idleSince ?? Infinity)) idlest = client;
  }
  return idlest ?? slowest.at(-1);
}
