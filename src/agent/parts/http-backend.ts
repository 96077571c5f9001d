import { CodedError } from '../../base/errors.ts';
import { soundText } from '../../base/text.ts';
import type { AgentContext } from '../../feature/host.ts';
import { MemberRecords } from '../../health/member-records.ts';
import type { NetworkMonitor } from '../../health/network-monitor.ts';
import type { HttpBackend } from '../../http/backend.ts';
import type { RpcBackend } from '../../rpc/backend.ts';

/** What the pages of the HTTP server are made of. */
interface Parts extends AgentContext {
  readonly network: Pick<NetworkMonitor, 'problems'>;
  readonly backend: RpcBackend;
  /** Counts of other servers, once they run. */
  readonly serverCounters: () => ReadonlyMap<string, number>;
}

/** Entries about a member that are shown with it. */
const MEMBER_HISTORY = 200;

/** The agent as the HTTP server sees it: what RPC tells, for readers. */
export function httpBackend(parts: Parts): HttpBackend {
  const { cluster, backend } = parts;
  const records = new MemberRecords(parts);
  return {
    members: () => records.list(),
    member(name) {
      const { members } = records.list();
      // A name that is no UTF-8 is asked for as it was told.
      const member =
        members.find((one) => one.name === name) ?? members.find((one) => soundText(one.name) === name);
      if (member === undefined) throw new CodedError('ERR_MEMBER_UNKNOWN', `no member is called '${name}'`);
      const history = backend.history.entries({ node: (one) => one === member.name, limit: MEMBER_HISTORY });
      return { member, why: backend.explain(member.name), history };
    },
    health: () => backend.health(),
    duties: () => backend.duties.list(),
    checks: () => backend.checks(),
    handlers: () => backend.supervision.list(),
    renderers: () => backend.renderers(),
    history: backend.history,
    nodeMetrics: () => ({
      members: cluster.members(),
      counters: new Map([...cluster.counters(), ...parts.serverCounters()]),
      stats: cluster.stats(),
      loads: cluster.loads(),
    }),
  };
}
