import type { ClusterFacts } from '../../../api/diagnosis.ts';
import type { ClusterProblem, MemberRecord } from '../../../api/health.ts';
import type { HistoryEntry } from '../../../api/history.ts';
import type { MemberStatus } from '../../../events/event.ts';
import { isOut } from './service-status.ts';

/** Members with problems are sorted first. */
const ORDER: Readonly<Record<string, number>> = {
  failed: 0,
  leaving: 1,
  out: 2,
  'service-failing': 3,
  problems: 4,
  alive: 5,
  stopped: 6,
  left: 7,
};

const names = new Intl.Collator('en', { numeric: true });

/**
 * Sorts members for display. Failed members come first, with the most recent failure at the top. Next are members that
 * are out of service, and then members with a failing service or another problem. Members that have left come last.
 * Names are in natural order (`web9` before `web10`).
 */
export function inOrder(
  members: readonly MemberRecord[],
  failingServices: ReadonlyMap<string, unknown> = new Map(),
  problems: ReadonlyMap<string, unknown> = new Map(),
): MemberRecord[] {
  const groupOf = (member: MemberRecord): string => {
    if (isOut(member)) return 'out';
    if (member.status !== 'alive') return statusLabelOf(member);
    if (failingServices.has(member.name)) return 'service-failing';
    return problems.has(member.name) ? 'problems' : 'alive';
  };
  const ranks = new Map(members.map((member) => [member, ORDER[groupOf(member)] ?? 0]));
  const rank = (member: MemberRecord): number => ranks.get(member) ?? 0;
  return [...members].sort(
    (a, b) => rank(a) - rank(b) || newestFailure(a, b) || names.compare(a.name, b.name),
  );
}

/** A balancer's problem also belongs to each server that it cannot use. */
export function problemsByMember(
  problems: readonly ClusterProblem[],
): ReadonlyMap<string, readonly ClusterProblem[]> {
  const found = new Map<string, ClusterProblem[]>();
  for (const problem of problems)
    for (const name of new Set([...(problem.members ?? []), ...(problem.servers ?? [])]))
      found.set(name, [...(found.get(name) ?? []), problem]);
  return found;
}

function newestFailure(a: MemberRecord, b: MemberRecord): number {
  if (a.status !== 'failed' || a.since === b.since) return 0;
  return (a.since ?? '') > (b.since ?? '') ? -1 : 1;
}

export function statusLabelOf({ status, expected_back }: MemberRecord): string {
  return status === 'left' && expected_back === true ? 'stopped' : status;
}

export function countByStatus(members: readonly MemberRecord[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const status of members.map(statusLabelOf)) counts.set(status, (counts.get(status) ?? 0) + 1);
  return counts;
}

/** Applies streamed history entries to the member list, so that the list stays current until the next refresh. */
export function withEntries(
  members: readonly MemberRecord[],
  entries: readonly HistoryEntry[],
): readonly MemberRecord[] {
  const changed = new Map<string, MemberRecord>();
  const gone = new Set<string>();
  const known = new Map(members.map((member) => [member.name, member]));
  for (const entry of entries) {
    if (entry.node === undefined) continue;
    const before = changed.get(entry.node) ?? known.get(entry.node);
    if (entry.type === 'reap') gone.add(entry.node);
    const after = changedBy(entry, entry.node, before);
    if (after === undefined) continue;
    changed.set(entry.node, after);
    gone.delete(entry.node);
  }
  if (changed.size === 0 && gone.size === 0) return members;
  const all = new Map([...known, ...changed]);
  for (const name of gone) all.delete(name);
  return [...all.values()];
}

/** Placeholder values for a new member until the next refresh. */
const UNKNOWN = { address: '', port: 0, status: 'alive', tags: {}, agent: '', self: false } as const;

const STATUS_AFTER: Partial<Record<HistoryEntry['type'], MemberStatus>> = {
  join: 'alive',
  leave: 'left',
  failed: 'failed',
};

function changedBy(
  entry: HistoryEntry,
  name: string,
  before: MemberRecord | undefined,
): MemberRecord | undefined {
  const status = STATUS_AFTER[entry.type];
  if (status === undefined && entry.type !== 'update') return undefined;
  const { address, port } = addressOf(entry.address);
  const member: MemberRecord = before ?? { ...UNKNOWN, name };
  return {
    ...member,
    ...(address === undefined ? {} : { address, port }),
    ...(status === undefined ? {} : { status, since: entry.since ?? entry.at }),
    tags: entry.tags ?? member.tags,
  };
}

function addressOf(text: string | undefined): { address?: string; port: number } {
  const [, address, port] = /^\[?(.*?)\]?:(\d+)$/.exec(text ?? '') ?? [];
  return address === undefined ? { port: 0 } : { address, port: Number(port) };
}

/** Converts a member of the HTTP API for the rules that the page shares with the agent and the CLI. */
export function factsOf({
  name,
  status,
  tags,
  expected_back,
}: MemberRecord): ClusterFacts['members'][number] {
  return {
    name,
    status,
    tags: new Map(Object.entries(tags)),
    ...(expected_back !== undefined && { expectedBack: expected_back }),
  };
}
