import type { CheckRecord } from '../../api/checks.ts';
import type { DutyList } from '../../api/duties.ts';
import type { OperationHandlers } from '../../api/operations.ts';
import { CodedError } from '../../base/errors.ts';
import { soundText } from '../../base/text.ts';
import type { AgentTags } from '../../feature/agent-tags.ts';
import type { AgentContext } from '../../feature/host.ts';
import type { AgentHandlerOperations } from '../../handlers/operations.ts';
import { healthOf } from '../../health/health.ts';
import { MemberRecords } from '../../health/member-records.ts';
import type { NetworkMonitor } from '../../health/network-monitor.ts';
import { examineMember, explainMember } from '../../history/operations.ts';
import { oneLine } from '../../log/log-rate-limit.ts';
import type { Maintenance } from '../../maintenance/maintenance.ts';
import type { Renderers } from '../../render/feature.ts';
import { Expressions } from '../../system/expressions.ts';
import { networkProblems } from './backend.ts';

interface Parts extends AgentContext {
  readonly tags: AgentTags;
  readonly network: Pick<NetworkMonitor, 'problems'>;
  readonly maintenance: Maintenance;
  readonly duties: { list(): DutyList; take(name: string): void };
  readonly checks: () => readonly CheckRecord[];
  readonly needsRestart: () => readonly string[];
  readonly renderers: Renderers;
  readonly supervision: AgentHandlerOperations;
}

/** History entries that are shown with a member. */
const MAX_MEMBER_HISTORY = 200;

/** The agent's implementation of the operations in src/api. */
export function agentOperations(parts: Parts): OperationHandlers {
  const { cluster, log, maintenance, duties, renderers, supervision } = parts;
  const { journal } = parts.history;
  const records = new MemberRecords(parts);
  return {
    'member-list': () => records.list(),
    member({ name }) {
      const { members } = records.list();
      // A name that is not valid UTF-8 is requested in the form in which it was listed.
      const member =
        members.find((one) => one.name === name) ?? members.find((one) => soundText(one.name) === name);
      if (member === undefined) throw new CodedError('ERR_MEMBER_UNKNOWN', `no member is called '${name}'`);
      const history = journal.entries({ node: (one) => one === member.name, limit: MAX_MEMBER_HISTORY });
      return { member, why: explainMember(parts, parts, member.name), history };
    },
    history({ node = '', ...filter }) {
      const entries = journal.entries({ ...filter, node: new Expressions().optional(node) });
      return { warnings: networkProblems(parts), first: journal.first, last: journal.last, entries };
    },
    async why({ name }) {
      const status = cluster.members().find((one) => one.name === name)?.status ?? null;
      return { node: name, status, ...(await examineMember(parts, parts, name)) };
    },
    health: () => healthOf({ ...parts, handlers: () => supervision.list() }),
    maint: () => maintenance.record,
    'maint-set': (request) => maintenance.set(request),
    duties: () => duties.list(),
    'duty-take'({ name }) {
      duties.take(name);
      return {};
    },
    checks: parts.checks,
    renderers: () => renderers.reports(),
    'render-preview': ({ name }) => renderers.preview(name),
    render({ name }) {
      log.write('INFO', 'agent', `Rendering by request: ${oneLine(name)}`);
      return renderers.run(name);
    },
    handlers: () => supervision.list(),
    'handler-log': ({ name, limit }) => supervision.runs(name, limit),
    'handler-rerun': ({ name, run }) => supervision.rerun(name, run),
    'handler-test': (request) => supervision.test(request),
    approve({ name }) {
      supervision.approve(name);
      return {};
    },
  };
}
