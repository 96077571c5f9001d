import { NO_BYTES } from '../../base/bytes.ts';
import type { Millis } from '../../base/machine.ts';
import type { QueryUntil } from '../../base/requests.ts';
import type { QueryAnswer, QueryTally } from '../effects.ts';
import { QueryFlag, type QueryResponseMessage } from '../messages.ts';
import type { QueryTargets } from './params.ts';

/** Extra capacity for responses from members that join while the query runs. */
const CAPACITY_SLACK = 256;

/** Receives a query's acks and responses. When the query ends, this function is called with only the tally. */
export type AnswerSink = (now: Millis, answer: QueryAnswer | undefined, tally?: QueryTally) => void;

/** The result of handling one query response message. */
export type ResponseVerdict = 'delivered' | 'duplicate-ack' | 'duplicate-response' | 'unwanted-ack' | 'full';

/** Collects the acks and responses to a local query, dropping duplicates (serf.md 10.7). */
export class ResponseCollector {
  readonly id: number;
  /** The query's deadline. Later responses are dropped. */
  readonly endsAt: Millis;
  readonly #wantsAcks: boolean;
  readonly #capacity: number;
  readonly #sink: AnswerSink;
  readonly #acks = new Set<string>();
  readonly #responses = new Set<string>();
  readonly #unfinished: string[] = [];
  readonly #until: QueryUntil;
  readonly #targets: QueryTargets | undefined;
  /**
   * The targets that must still respond before the query can end early. Undefined if the query ends only at its
   * deadline.
   */
  readonly #missing: Set<string> | undefined;

  /** @param members the number of live members when the query started */
  constructor(options: {
    readonly id: number;
    readonly endsAt: Millis;
    readonly wantsAcks: boolean;
    readonly members: number;
    readonly sink: AnswerSink;
    readonly until: QueryUntil;
    /**
     * The query's targets, or undefined if the targets are unknown. A query with unknown targets ends only at its
     * deadline.
     */
    readonly audience: QueryTargets | undefined;
  }) {
    this.id = options.id;
    this.endsAt = options.endsAt;
    this.#wantsAcks = options.wantsAcks;
    this.#capacity = options.members + CAPACITY_SLACK;
    this.#sink = options.sink;
    this.#until = options.until;
    this.#targets = options.audience;
    this.#missing =
      options.until === 'deadline' || options.audience === undefined
        ? undefined
        : new Set(options.audience.alive);
  }

  /** True if the query can end early because all expected responses have arrived. */
  get isComplete(): boolean {
    return this.#missing?.size === 0;
  }

  /**
   * Stops waiting for a member that is no longer alive. If that member responds anyway, the response is still accepted.
   */
  memberDown(name: string): void {
    this.#missing?.delete(name);
  }

  accept(now: Millis, message: QueryResponseMessage): ResponseVerdict {
    const { from } = message;
    if ((message.flags & QueryFlag.ack) !== 0) {
      if (!this.#wantsAcks) return 'unwanted-ack';
      if (this.#acks.has(from)) return 'duplicate-ack';
      if (this.#acks.size >= this.#capacity) return 'full';
      this.#acks.add(from);
      if (this.#until === 'acks') this.#missing?.delete(from);
      this.#sink(now, { type: 'ack', from, payload: null });
      return 'delivered';
    }
    if (this.#responses.has(from)) return 'duplicate-response';
    if (this.#responses.size >= this.#capacity) return 'full';
    this.#responses.add(from);
    if ((message.flags & QueryFlag.unfinished) !== 0) this.#unfinished.push(from);
    this.#missing?.delete(from);
    this.#sink(now, { type: 'response', from, payload: message.payload ?? NO_BYTES });
    return 'delivered';
  }

  close(now: Millis): void {
    this.#sink(now, undefined, this.#tally());
  }

  #tally(): QueryTally {
    const { alive = [], absent = [] } = this.#targets ?? {};
    const silent = [...alive, ...absent].filter(
      (name) => !this.#acks.has(name) && !this.#responses.has(name),
    );
    return {
      answered: [...this.#responses].sort(),
      acknowledged: [...this.#acks].filter((name) => !this.#responses.has(name)).sort(),
      silent: silent.sort(),
      ...(this.#unfinished.length > 0 && { unfinished: this.#unfinished }),
    };
  }
}
