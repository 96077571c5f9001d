import type { HistoryPage, WhyAnswer } from '../../api/history.ts';
import { wireInteger, wireText } from '../wire/codec.ts';
import { texts } from './bodies.ts';
import type { RpcClient } from './client.ts';

/** What a client asks about the past of the cluster. Real Serf answers `Unsupported command`. */

type Asking = Pick<RpcClient, 'ask'>;

/** Which entries; everything has a default that chooses all. */
export interface HistoryRequest {
  readonly after?: number;
  /** ISO 8601, UTC. */
  readonly since?: string;
  readonly until?: string;
  /** A regular expression, as for `membersFiltered`. */
  readonly node?: string;
  readonly types?: readonly string[];
  /** Keeps the newest; 0 for all. */
  readonly limit?: number;
}

export function readHistory(client: Asking, request: HistoryRequest = {}): Promise<HistoryPage> {
  const { after = 0, since = '', until = '', node = '', types = [], limit = 0 } = request;
  return client.ask('history', {
    After: wireInteger(after),
    Limit: limit,
    Node: wireText(node),
    Since: since,
    Types: texts(types),
    Until: until,
  });
}

/** Why a member has the status it has. */
export function explainMember(client: Asking, name: string): Promise<WhyAnswer> {
  return client.ask('why', { Name: wireText(name) });
}
