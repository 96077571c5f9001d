import type { KeyRequest, QueryParams } from '../../base/requests.ts';
import type { WireStruct } from '../protocol.ts';
import { wireInteger, wireText, wireTextMap, wireTexts } from '../wire/codec.ts';

/** The bodies of a client's larger requests. */

const NANOSECONDS_PER_MS = 1e6;

/** The parameters of a query. Only the name is required. */
export type ClientQuery = Pick<QueryParams, 'name'> & Partial<QueryParams>;

export function queryBody(query: ClientQuery): WireStruct {
  return {
    FilterNodes: wireTexts(query.filterNodes ?? []),
    FilterTags: wireTextMap(query.filterTags ?? new Map()),
    Name: wireText(query.name),
    // Newer agents distinguish an empty payload from nil, and would reject a ping that has one.
    Payload: query.payload?.length ? query.payload : null,
    RelayFactor: query.relayFactor ?? 0,
    RequestAck: query.requestAck ?? false,
    Timeout: wireInteger(BigInt(Math.round((query.timeoutMs ?? 0) * NANOSECONDS_PER_MS))),
    // Serf agents support only deadlines.
    ...((query.until ?? 'deadline') === 'deadline' ? {} : { Until: query.until }),
  };
}

/** `Force` is sent only if set, because Serf has no such field. */
export function keyBody({ key = '', force = false }: KeyRequest): WireStruct {
  return force ? { Force: true, Key: wireText(key) } : { Key: wireText(key) };
}
