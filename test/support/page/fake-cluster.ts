import type { HealthRecord, MemberRecord } from '../../../src/api/health.ts';
import type { HistoryEntry } from '../../../src/api/history.ts';
import type { PublicHandlerStatus, PublicRendererStatus } from '../../../src/api/public-status.ts';
import type { ReleaseRecord } from '../../../src/api/releases.ts';
import type { MemberStatus } from '../../../src/events/event.ts';

/** A synthetic cluster with a week of history, for viewing and testing the web UI. */
export interface FakeCluster {
  readonly node: string;
  readonly warnings: readonly string[];
  readonly members: readonly MemberRecord[];
  /** The failing service instances, as `MEMBER/SERVICE`. A test can change the set while the web UI is open. */
  readonly failing: Set<string>;
  /** The members with a failing handler. A test can change the set. */
  readonly affected: Set<string>;
  /** A test can add to the list. */
  readonly releases: ReleaseRecord[];
  readonly extraServices: number;
  readonly events: readonly HistoryEntry[];
  readonly health: HealthRecord;
  readonly renderers: readonly PublicRendererStatus[];
  readonly handlers: readonly PublicHandlerStatus[];
}

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** The position of each site, as its round-trip time from the first site in milliseconds. */
const SITES = [
  { dc: 'fra', at: [0, 0], share: 0.45 },
  { dc: 'ams', at: [9, -4], share: 0.25 },
  { dc: 'nyc', at: [-84, 12], share: 0.2 },
  { dc: 'sin', at: [150, 70], share: 0.1 },
] as const;
const ROLES = ['web', 'web', 'web', 'db', 'cache', 'worker', 'lb'] as const;

/** Additional tags by member index. They apply if the cluster is large enough. */
const SERVICE_TAGS: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  3: { duties: 'db-primary', 'duty.db-primary': '4' },
  6: { duties: 'vip', 'duty.vip': '12' },
  10: { duties: 'backup,db-primary', 'duty.backup': '2' },
  7: { maint: 'new disk (anna; until 2026-12-24 18:00 UTC)' },
  11: { health: 'failing' },
  17: { health: 'warning' },
  19: { health: 'passing' },
};

function seededRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 1_103_515_245 + 12_345) % 2_147_483_648;
    return state / 2_147_483_648;
  };
}

type PendingEntry = Omit<HistoryEntry, 'id' | 'at'> & { readonly time: number };

export interface FakeClusterOptions {
  readonly count: number;
  readonly isCutOff?: boolean;
  readonly now?: number;
  /** The number of services that every member runs in addition to the services of its role. */
  readonly extraServices?: number;
}

/** Creates a cluster of `count` members, with one past failure per five members. */
export function fakeCluster({
  count,
  isCutOff = false,
  extraServices = 0,
  now = Date.now(),
}: FakeClusterOptions): FakeCluster {
  const random = seededRandom(count);
  const entries: PendingEntry[] = [{ time: now - 160 * HOUR, type: 'start', text: 'this agent started' }];
  const members = Array.from({ length: count }, (_, index) => memberAt(index, count, random, now));
  const first = now - 160 * HOUR + 900;
  for (const { name, tags } of members) entries.push({ time: first, type: 'join', node: name, tags });
  const status = new Map<string, { status: MemberStatus; since: number }>();
  const failureCount = count === 1 ? 0 : Math.max(1, Math.ceil(count / 5));
  for (let index = 0; index < failureCount; index += 1) {
    const member = members[1 + Math.floor(random() * (count - 1))];
    if (member === undefined || status.has(member.name)) continue;
    const end = addFailure(member.name, index, random, now, entries);
    if (end !== undefined) status.set(member.name, end);
  }
  entries.push({
    time: now - 50 * MINUTE,
    type: 'event',
    name: 'deploy',
    by: members[0]?.name ?? '',
    size: 12,
  });
  entries.push({
    time: now - 49 * MINUTE,
    type: 'handler',
    name: 'deploy',
    ok: true,
    exit: 'ok',
    duration_ms: 840,
  });
  if (isCutOff) {
    entries.push({ time: now - 7 * MINUTE, type: 'network', text: 'this node hears nobody' });
  }
  const events = entries
    .sort((a, b) => a.time - b.time)
    .map(({ time, ...entry }, index) => ({ ...entry, id: index + 1, at: new Date(time).toISOString() }));
  const clock = new Date(now - 7 * MINUTE).toTimeString().slice(0, 5);
  return {
    node: members[0]?.name ?? '',
    warnings: isCutOff ? [`this node hears nobody; the list is of ${clock}`] : [],
    members: members.map((member) => {
      const now = status.get(member.name);
      return now === undefined
        ? { ...member, since: new Date(first).toISOString() }
        : {
            ...member,
            status: now.status,
            since: new Date(now.since).toISOString(),
            reported_by: 'fra-web1',
          };
    }),
    failing: new Set(count < 40 ? [] : [`${members[1]?.name}/api`]),
    extraServices,
    events,
    affected: new Set(),
    releases: [],
    health: healthOf(members[0]?.name ?? '', isCutOff),
    renderers: count < 10 ? [] : renderersOf(now, count, isCutOff),
    handlers: count < 10 ? [] : handlersOf(now),
  };
}

function memberAt(index: number, count: number, random: () => number, now: number): MemberRecord {
  let left = count < 10 ? 0 : index / count;
  const site =
    SITES.find(({ share }) => {
      left -= share;
      return left < 0;
    }) ?? SITES[0];
  const role = ROLES[index % ROLES.length] ?? 'web';
  const position = [site.at[0] + random() * 0.8, site.at[1] + random() * 0.8] as const;
  return {
    name: `${site.dc}-${role}${index + 1}`,
    address: `10.${SITES.indexOf(site) + 1}.${index >> 8}.${index & 255}`,
    port: 7946,
    status: 'alive',
    since: new Date(now).toISOString(),
    tags: { dc: site.dc, role, ...(count < 40 ? {} : SERVICE_TAGS[index]) },
    agent: index % 9 === 4 ? 'reeve 0.2.0' : 'reeve 0.3.0',
    self: index === 0,
    rtt_ms: Math.hypot(...position) + 0.2 + random() * 0.3,
    position,
  };
}

/**
 * Records a member's failure, and usually its recovery. Returns the member's status if it did not recover.
 */
function addFailure(
  node: string,
  index: number,
  random: () => number,
  now: number,
  entries: PendingEntry[],
): { status: MemberStatus; since: number } | undefined {
  const time = now - (index === 0 ? 12 * MINUTE : (0.3 + random() ** 2 * 20) * HOUR);
  if (index % 5 === 3) {
    entries.push({ time, type: 'leave', node, text: `${node} left` });
    return { status: 'left', since: time };
  }
  entries.push({ time: time - 4200, type: 'suspect', node, by: 'fra-web1' });
  if (index % 5 === 2) {
    entries.push({ time: time + 9 * MINUTE, type: 'refute', node });
    return undefined;
  }
  entries.push({
    time,
    type: 'failed',
    node,
    proof: 'timeout',
    confirmations: 3,
    tookMs: 4200,
    by: 'fra-web1',
  });
  if (index % 5 === 0) return { status: 'failed', since: time };
  const back = Math.min(now - MINUTE, time + (4 + random() * 50) * MINUTE);
  entries.push({ time: back, type: 'join', node });
  if (index % 2 === 0) {
    entries.push({ time: Math.min(now, back + 5 * MINUTE), type: 'update', node, changed: ['version'] });
  }
  return undefined;
}

function healthOf(node: string, isCutOff: boolean): HealthRecord {
  const text = 'No other member has answered for 7 minutes.';
  const next = 'Look at the network of this host: `ip route`, its switch, its firewall.';
  const problems = isCutOff ? [{ what: 'network', severity: 'critical', text, next } as const] : [];
  return {
    node,
    status: isCutOff ? 'critical' : 'ok',
    live: true,
    ready: !isCutOff,
    score: isCutOff ? 8 : 0,
    version: '4.0.0',
    problems,
  };
}

function renderersOf(now: number, members: number, isHeld: boolean): PublicRendererStatus[] {
  const ago = (ms: number) => ({ at: new Date(now - ms).toISOString(), ok: true });
  const common = { state: 'idle', runs: 7, failures: 0, holds: [], left_out: [] };
  const text = 'half of the members are gone at once; `reeve render approve haproxy` writes it all the same';
  return [
    { ...common, name: 'hosts', target: '/etc/hosts', members, last: ago(12 * MINUTE) },
    {
      ...common,
      name: 'haproxy',
      target: '/etc/haproxy/haproxy.cfg',
      members: Math.ceil(members / 3),
      last: ago(3 * HOUR),
      ...(isHeld && { state: 'held', holds: [text] }),
    },
  ];
}

function handlersOf(now: number): PublicHandlerStatus[] {
  const last = { at: new Date(now - 49 * MINUTE).toISOString(), ok: true };
  const figures = { queued: 0, runs: 4, failures: 0, dropped: 0 };
  return [{ name: 'deploy', kind: 'classic', state: 'idle', ...figures, holds: [], last }];
}
