import { ipText } from '../../base/address.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMember, SerfMemberView } from '../members/table.ts';
import {
  encodeRelay,
  QueryFlag,
  type QueryMessage,
  type QueryResponseMessage,
  queryResponseCodec,
} from '../messages.ts';

/**
 * The lowest memberlist protocol version that supports relay messages. This version is compared with the highest
 * version that a member supports (serf.md 4.3).
 */
const RELAY_PROTOCOL = 5;
/**
 * Limits the random search for relays to this many picks per cluster member. The search stops at the limit even if
 * fewer relays were found than requested.
 */
const DRAWS_PER_MEMBER = 3;
/**
 * The maximum number of random picks per requested relay. Without this limit, every query in a flood could cause a scan
 * of a large member table.
 */
const DRAWS_PER_RELAY = 10;

/** Converts a peer's raw address to an `Address`. Returns undefined if the address is not a valid destination. */
export function addressOfBytes(addr: Uint8Array, port: number): Address | undefined {
  const ip = ipText(addr);
  return ip === undefined || port < 1 || port > 0xffff ? undefined : { ip, port };
}

/** Sends acks and responses to a query's source, directly and through relays (serf.md 10.5, 10.6). */
export class QueryReplies {
  readonly #context: SerfContext;
  readonly #members: SerfMemberView;

  constructor(context: SerfContext, members: SerfMemberView) {
    this.#context = context;
    this.#members = members;
  }

  encodeResponse(query: QueryMessage, payload: Uint8Array, isUnfinished = false): Uint8Array {
    const flags = isUnfinished ? QueryFlag.unfinished : 0;
    return queryResponseCodec.encode({ ...this.#answer(query, payload), flags });
  }

  /** Acknowledges the query. Throws a CodedError if the query's reply address is unusable. */
  ack(query: QueryMessage): void {
    const response = { ...this.#answer(query, null), flags: QueryFlag.ack };
    this.send(query, queryResponseCodec.encode(response));
  }

  #answer(query: QueryMessage, payload: Uint8Array | null): QueryResponseMessage {
    // Encode an empty payload as nil. Agents that do not distinguish an empty payload from nil do the same.
    const content = payload === null || payload.length === 0 ? null : payload;
    return { ltime: query.ltime, id: query.id, from: this.#context.self, flags: 0, payload: content };
  }

  /** Sends an encoded ack or response. Throws a CodedError if the address is unusable. */
  send(query: QueryMessage, encoded: Uint8Array): void {
    const to = addressOfBytes(query.addr, query.port);
    if (to === undefined) {
      throw new CodedError('ERR_QUERY_ADDRESS', `query ${query.name} has no reply address`);
    }
    this.#context.swim.sendUser(to, encoded, query.sourceNode);
    this.#relay(query, encoded);
  }

  #relay(query: QueryMessage, encoded: Uint8Array): void {
    const { relayFactor } = query;
    const sizeLimit = this.#context.config.queryResponseSizeLimit;
    if (relayFactor === 0 || this.#members.size < relayFactor + 1) return;
    const dest = { ip: query.addr, port: query.port, zone: '' };
    const relayed = encodeRelay({ dest, destName: query.sourceNode }, encoded);
    if (relayed.length > sizeLimit) {
      // The direct copy has been sent, so this is not an error.
      this.#context.counters.add('drop:relay-too-large');
      return;
    }
    for (const { facts, name } of this.#pickRelays(relayFactor)) {
      this.#context.swim.sendUser(facts.address, relayed, name);
    }
  }

  #pickRelays(count: number): SerfMember[] {
    const draws = Math.min(DRAWS_PER_MEMBER * this.#members.size, DRAWS_PER_RELAY * count);
    const picked = new Map<string, SerfMember>();
    for (let draw = 0; draw < draws && picked.size < count; draw += 1) {
      const member = this.#members.any(this.#context.random);
      if (member !== undefined && this.#canRelay(member)) picked.set(member.name, member);
    }
    return [...picked.values()];
  }

  #canRelay(member: SerfMember): boolean {
    const protocolMax = member.facts.vsn[1] ?? 0;
    return member.status === 'alive' && protocolMax >= RELAY_PROTOCOL && member.name !== this.#context.self;
  }
}
