import { setTimeout as sleep } from 'node:timers/promises';
import { QueryFlag, queryCodec, queryResponseCodec, SerfType } from '../../src/serf/messages.ts';

/** The acks and responses of fake members to Serf queries. Every member replies, whatever the query's filters are. */

/** For each query name, the response of every member. Other queries get only acks. */
export type Responses = Readonly<Record<string, Uint8Array>>;

/** The replies are spread out, as those of real members are, so that the agent's socket buffer does not overflow. */
const MEMBERS_PER_BURST = 20;
const BURST_PAUSE_MS = 5;

export class QueryResponder {
  readonly #responses: Responses;
  /** The agent sends each query to several members, which all share one socket. */
  readonly #answered = new Set<number>();

  constructor(responses: Responses) {
    this.#responses = responses;
  }

  /** Ignores a Serf message that is not a query. */
  async answer(
    message: Uint8Array,
    members: readonly string[],
    send: (reply: Uint8Array) => void,
  ): Promise<void> {
    if (message[0] !== SerfType.query) return;
    const { ltime, id, flags, name } = queryCodec.decode(message);
    if (this.#answered.has(id)) return;
    this.#answered.add(id);
    const payload = this.#responses[name];
    for (const [index, from] of members.entries()) {
      if (index % MEMBERS_PER_BURST === 0) await sleep(BURST_PAUSE_MS);
      if ((flags & QueryFlag.ack) !== 0)
        send(queryResponseCodec.encode({ ltime, id, from, flags: QueryFlag.ack, payload: null }));
      if (payload !== undefined) send(queryResponseCodec.encode({ ltime, id, from, flags: 0, payload }));
    }
  }
}
