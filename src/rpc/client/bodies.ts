import type { KeyRequest, QueryParams } from '../../base/requests.ts';
import type { WireStruct } from '../protocol.ts';
import { wireInteger, wireText, wireTextMap, wireTexts } from '../wire/codec.ts';

/** The bodies of a client's larger requests. */

const NANOSECONDS_PER_MS = 1e6;

/** What a query asks; everything but the name has a default. */
export type ClientQuery = Pick<QueryParams, 'name'> & Partial<QueryParams>;

export function queryBody(query: ClientQuery): WireStruct {
  return {
    FilterNodes: wireTexts(query.filterNodes ?? []),
    FilterTags: wireTextMap(query.filterTags ?? new Map()),
    Name: wireText(query.name),
    // An empty payload is not nil to newer agents, which then refuse a ping.
    Payload: query.payload?.length ? query.payload : null,
    RelayFactor: query.relayFactor ?? 0,
    RequestAck: query.requestAck ?? false,
    Timeout: wireInteger(BigInt(Math.round((query.timeoutMs ?? 0) * NANOSECONDS_PER_MS))),
    // Serf's agents know only deadlines.
    ...((query.until ?? 'deadline') === 'deadline' ? {} : { Until: query.until }),
  };
}

/** `Force` travels only when it is wanted: real Serf has no such field. */
export function keyBody({ key = '', force = false }: KeyRequest): WireStruct {
  return force ? { Force: true, Key: wireText(key) } : { Key: wireText(key) };
}
