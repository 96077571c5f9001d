import type { Packer } from './packer.ts';
import { BroadcastTier, type Ranked } from './tier.ts';

/**
 * The maximum number of queued messages. If the limit is exceeded, the messages that were transmitted most often are
 * dropped. Push/pull repairs the loss.
 */
export const MAX_BROADCASTS = 16_384;

export interface Broadcast extends Ranked {
  readonly bytes: Uint8Array;
  readonly name: string | undefined;
  readonly finished: (() => void) | undefined;
  transmits: number;
  /**
   * How many times this node has received the message from peers since the message was queued. The caller of `enqueue`
   * updates this count.
   */
  echoes: number;
  gone: boolean;
  /** True if the message is waiting for eager push and has not been sent yet. */
  isNew: boolean;
}

/** The number of superseded entries that may accumulate in the tiers before these entries are removed together. */
const SWEEP_SLACK = 64;

/**
 * This node stops retransmitting a message after it has received this many copies of the message from peers. Eager push
 * accounts for two copies. Further copies show that periodic gossip is already spreading the message. Under packet
 * loss, fewer copies arrive, so more messages are retransmitted.
 */
const ENOUGH_ECHOES = 4;
/**
 * Replaces `ENOUGH_ECHOES` during a backlog. This threshold is lower, because retransmissions would delay new messages.
 */
const ENOUGH_ECHOES_IN_BACKLOG = 2;
/**
 * The queue length that counts as a backlog. A ping and its ack cannot carry this many events, even if the events are
 * small.
 */
const BACKLOG_THRESHOLD = 64;

const FRAME_BYTES = 3;

/**
 * The transmit-limited queue of memberlist (memberlist.md 4.7). The entry with the fewest transmissions is sent first.
 * Ties go to the longest entry, and then to the newest entry. Entries are grouped into tiers by transmit count. A
 * superseded entry is marked in O(1) and removed later. With eager push, new entries wait in a separate queue. Periodic
 * gossip sends an entry only after eager push has sent that entry once.
 */
export class BroadcastQueue {
  /** tiers[t] holds entries sent t times. */
  readonly #tiers: BroadcastTier<Broadcast>[] = [];
  readonly #byName = new Map<string, Broadcast>();
  readonly #holdsEager: boolean;
  /** New entries, the oldest first. */
  #eager: Broadcast[] = [];
  #newBytes = 0;
  #size = 0;
  #gone = 0;
  #nextId = 1;

  /** @param holdsEager if true, `fill` skips new messages until `fillEager` or `settleEager` has handled them */
  constructor(holdsEager = false) {
    this.#holdsEager = holdsEager;
  }

  /** The number of entries, excluding superseded ones. */
  get size(): number {
    return this.#size;
  }

  /** The number of new entries, including superseded ones. */
  get newCount(): number {
    return this.#eager.length;
  }

  /** The number of datagram bytes needed for the entries that are waiting for eager push. 0 if no entry is waiting. */
  get newBytes(): number {
    return this.#newBytes;
  }

  /**
   * Queues a message. If `name` is given, the message replaces any queued entry with that name. `finished` is called
   * once, when the entry leaves the queue for any reason.
   */
  enqueue(
    bytes: Uint8Array,
    options: { readonly name?: string; readonly finished?: () => void } = {},
  ): Broadcast {
    const { name, finished } = options;
    const { length } = bytes;
    const isNew = this.#holdsEager;
    const entry: Broadcast = {
      bytes,
      length,
      id: this.#nextId,
      name,
      finished,
      transmits: 0,
      echoes: 0,
      gone: false,
      isNew,
    };
    this.#nextId += 1;
    if (name !== undefined) {
      const old = this.#byName.get(name);
      if (old !== undefined) this.#retire(old);
      this.#byName.set(name, entry);
    }
    if (isNew) {
      this.#eager.push(entry);
      this.#newBytes += length + FRAME_BYTES;
    } else this.#insert(entry);
    this.#size += 1;
    return entry;
  }

  /**
   * Packs the messages that have waited longest for eager push. Each packed message counts as `copies` transmissions.
   * An entry is removed after `limit` transmissions. Receivers read a datagram backwards, so the oldest message is
   * packed last.
   */
  fillEager(packer: Packer, copies: number, limit: number, kind: 'message' | 'user'): void {
    if (this.#newBytes === 0) return;
    const taken = this.#takeEager(packer, kind);
    for (let i = taken.length - 1; i >= 0; i -= 1) {
      const entry = taken[i] as Broadcast;
      if (kind === 'user') packer.addUser(entry.bytes);
      else packer.addMessage(entry.bytes);
      entry.transmits += copies;
    }
    this.#keep(taken, limit);
  }

  /**
   * Hands the messages that are waiting for eager push over to periodic gossip. The message named `except` keeps
   * waiting.
   */
  settleEager(except?: string): void {
    for (const entry of this.#eager.splice(0)) {
      if (entry.gone) continue;
      if (except !== undefined && entry.name === except) this.#eager.push(entry);
      else this.#settle(entry);
    }
  }

  /**
   * Packs as many messages as fit in the datagram, and counts one transmission for each message. An entry is removed
   * after `limit` transmissions. `kind` selects the framing.
   */
  fill(packer: Packer, limit: number, kind: 'message' | 'user'): void {
    if (this.#size === 0) return;
    const again: Broadcast[] = [];
    const enough = this.#enoughEchoes;
    for (const tier of this.#tiers) {
      tier.restart();
      for (;;) {
        const free = kind === 'user' ? packer.freeForUser : packer.freeForMessage;
        const entry = free > 0 ? tier.takeNext(free) : undefined;
        if (entry === undefined) break;
        if (entry.gone) {
          this.#gone -= 1;
          continue;
        }
        again.push(entry);
        if (entry.echoes >= enough) {
          entry.transmits = limit;
          continue;
        }
        if (kind === 'user') packer.addUser(entry.bytes);
        else packer.addMessage(entry.bytes);
        entry.transmits += 1;
      }
    }
    this.#keep(again, limit);
  }

  /** Stops retransmitting a message if it was sent by eager push. */
  withdraw(entry: Broadcast): void {
    if (this.#holdsEager && !entry.gone && entry.transmits > 0) this.#retire(entry);
  }

  /** Removes all messages except `kept`, whether or not they have been sent. */
  keepOnly(kept: ReadonlySet<Uint8Array>): void {
    for (const entry of this.#eager) if (!entry.gone && !kept.has(entry.bytes)) this.#retire(entry);
    for (const tier of this.#tiers)
      tier.filter((entry) => {
        if (!entry.gone && !kept.has(entry.bytes)) this.#finish(entry);
        return !entry.gone;
      });
    this.#gone = 0;
  }

  /**
   * Drops the lowest-priority entries (most sent, shortest, oldest) until `keep` entries remain. Returns the number of
   * dropped entries.
   */
  prune(keep: number): number {
    const before = this.#size;
    const drop = (entry: Broadcast): void => {
      if (entry.gone) this.#gone -= 1;
      else this.#finish(entry);
    };
    for (const tier of this.#tiers.toReversed()) tier.takeWorst(() => this.#size > keep, drop);
    let max = 0;
    while (this.#size > keep && max < this.#eager.length) {
      const entry = this.#eager[max] as Broadcast;
      max += 1;
      if (entry.gone) continue;
      this.#removeEager(entry);
      this.#finish(entry);
    }
    this.#eager.splice(0, max);
    this.#trim();
    return before - this.#size;
  }

  /**
   * A message is no longer retransmitted once this many copies of it (echoes) have arrived from peers. The limit
   * applies only if eager push is enabled.
   */
  get #enoughEchoes(): number {
    if (!this.#holdsEager) return Number.POSITIVE_INFINITY;
    return this.#size > BACKLOG_THRESHOLD ? ENOUGH_ECHOES_IN_BACKLOG : ENOUGH_ECHOES;
  }

  /**
   * Fills one datagram with entries that have not been sent yet, oldest first. An entry that is too large for any
   * datagram is left to periodic gossip.
   */
  #takeEager(packer: Packer, kind: 'message' | 'user'): Broadcast[] {
    const taken: Broadcast[] = [];
    let free = kind === 'user' ? packer.freeForUser : packer.freeForMessage;
    let available = packer.partsLeft;
    let next = 0;
    for (; next < this.#eager.length && available > 0; next += 1) {
      const entry = this.#eager[next] as Broadcast;
      if (entry.gone) continue;
      if (entry.length > free) {
        if (taken.length > 0 || packer.parts.length > 0) break;
        this.#settle(entry);
        continue;
      }
      this.#removeEager(entry);
      taken.push(entry);
      free -= entry.length + (kind === 'user' ? FRAME_BYTES : FRAME_BYTES - 1);
      available -= 1;
    }
    this.#eager.splice(0, next);
    return taken;
  }

  #settle(entry: Broadcast): void {
    this.#removeEager(entry);
    this.#insert(entry);
  }

  #removeEager(entry: Broadcast): void {
    entry.isNew = false;
    this.#newBytes -= entry.length + FRAME_BYTES;
  }

  /** Requeues the entries that need more transmissions. */
  #keep(sent: readonly Broadcast[], limit: number): void {
    for (const entry of sent) {
      if (entry.transmits >= limit) this.#finish(entry);
      else this.#insert(entry);
    }
    this.#trim();
  }

  #insert(entry: Broadcast): void {
    while (this.#tiers.length <= entry.transmits) this.#tiers.push(new BroadcastTier());
    (this.#tiers[entry.transmits] as BroadcastTier<Broadcast>).add(entry);
  }

  /**
   * Marks an entry as superseded. The entry stays in its tier until it is taken from the tier, or until all superseded
   * entries are removed together.
   */
  #retire(entry: Broadcast): void {
    if (entry.isNew) this.#removeEager(entry);
    else this.#gone += 1;
    this.#finish(entry);
    if (this.#gone > this.#size + SWEEP_SLACK) this.#sweep();
  }

  #finish(entry: Broadcast): void {
    entry.gone = true;
    this.#size -= 1;
    if (entry.name !== undefined && this.#byName.get(entry.name) === entry) this.#byName.delete(entry.name);
    entry.finished?.();
  }

  #sweep(): void {
    for (const tier of this.#tiers) tier.filter((entry) => !entry.gone);
    this.#gone = 0;
  }

  #trim(): void {
    while (this.#tiers.at(-1)?.isEmpty === true) this.#tiers.pop();
    if (this.#size === 0) this.#nextId = 1;
  }
}
