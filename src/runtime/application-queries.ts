import { encodeReport, QUESTION, type Question } from '../api/query-reports.ts';
import { lamportTime } from '../base/lamport-time.ts';
import { keepNewest } from '../base/newest.ts';
import type { EventBus } from '../events/bus.ts';
import type { QueryEvent } from '../events/event.ts';
import { type IncomingQueries, MAX_OPEN_QUERIES } from '../serf/queries/answer.ts';
import type { DirectChannel } from '../system/direct-channel.ts';
import { TEXT, Topics } from '../system/platform/topics.ts';

const NO_HANDLER = {
  result: 'no handler',
  reason: 'it is an application that has not subscribed to the query',
} as const;

/** Reports to the sender of a query that an application has not read it (docs/protocol/query-follow-up.md). */
export class ApplicationQueries {
  readonly #bus: EventBus;
  readonly #receiptOf: IncomingQueries['receiptOf'];
  /** Whether a subscription has taken the query, by its local ID. A subscription may end before the sender asks. */
  readonly #wasRead = new Map<number, boolean>();

  constructor(bus: EventBus, receiptOf: IncomingQueries['receiptOf']) {
    this.#bus = bus;
    this.#receiptOf = receiptOf;
  }

  /** Call this method before the query is published. */
  received(query: QueryEvent): void {
    keepNewest(this.#wasRead, query.id, this.#bus.takes(query), MAX_OPEN_QUERIES);
  }

  serve(direct: DirectChannel): void {
    new Topics(direct)
      .requests({ 'query.result': { request: QUESTION, reply: TEXT } })
      .serve('query.result', (_from, question) => this.replyTo(question));
  }

  /** An empty reply means that the application may have handled the query. */
  replyTo({ ltime, id }: Question): string {
    const receipt = this.#receiptOf(lamportTime(BigInt(ltime)), id);
    const isUnread = typeof receipt !== 'string' && this.#wasRead.get(receipt.id) === false;
    return isUnread ? encodeReport(NO_HANDLER) : '';
  }
}
