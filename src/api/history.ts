import type { MemberInfo } from '../events/event.ts';
import type { BufferOptions, Subscription } from '../events/subscription.ts';
import type { MemberRecord } from './health.ts';
import { HEALTH_TAG, MAINT_TAG } from './service.ts';

/** What an agent remembers of its cluster; `reeve history -json` prints these shapes. */

/** The kinds of entries. Members have an entry each, however many changed at once. */
export const HISTORY_TYPES = [
  'start',
  'stop',
  'join',
  'leave',
  'failed',
  'update',
  'reap',
  'suspect',
  'confirm',
  'refute',
  'accused',
  'speaks',
  'conflict',
  'event',
  'query',
  'handler',
  'renderer',
  'hold',
  'release',
  'network',
  'network-ok',
  'stalled',
  'check',
  'maint',
  'duty',
] as const;
export type HistoryType = (typeof HISTORY_TYPES)[number];

/** How it is known that a member is gone. `told`: another member said so; `silent`: it was asked then, and gave no answer. */
export type HistoryProof = 'timeout' | 'process-gone' | 'silent' | 'told' | 'force-leave';

/** Something that this node saw or did. */
export interface HistoryEntry {
  /** Counts up, also over restarts. */
  readonly id: number;
  /** ISO 8601, UTC. */
  readonly at: string;
  readonly type: HistoryType;
  /** The member it is about. */
  readonly node?: string;
  /** Who told, accused or asked. */
  readonly by?: string;
  /** Of an event, a query, a handler or a renderer. */
  readonly name?: string;
  /** For people: a phrase on one line. */
  readonly text?: string;
  /** Of `failed` and `leave`. */
  readonly proof?: HistoryProof;
  /** Of `failed`: how many others confirmed the suspicion, and how long it lasted; of `stalled`: how long nothing ran. */
  readonly confirmations?: number;
  readonly tookMs?: number;
  /** Of `suspect` and `confirm` by this node: others asked to ping the member, and how many said that they got no answer. */
  readonly asked?: number;
  readonly unreached?: number;
  /** What came of a TCP connection to it, if one was tried. */
  readonly tcp?: 'refused' | 'silent';
  /** The ping could not leave this host. */
  readonly unsent?: boolean;
  /** `IP:PORT` of `join`, of `update` when it changed, and of the other node of a `conflict`. */
  readonly address?: string;
  /** Of `join` and `update`: the new ones. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Of `update`: names of the tags that changed. */
  readonly changed?: readonly string[];
  /** Of a run of a handler or renderer. */
  readonly ok?: boolean;
  readonly exit?: string;
  readonly duration_ms?: number;
  /** What it ran on, in Serf's words. */
  readonly event?: string;
  /** Bytes of the payload of an event or query. */
  readonly size?: number;
}

/** Why a member has the status it has, in plain words. */
export interface Explanation {
  /** One sentence. */
  readonly verdict: string;
  /** What was seen, in the order it happened. */
  readonly sentences: readonly string[];
  /** What to look at, the most likely first. */
  readonly next: readonly string[];
}

/** The answer to `reeve why`. */
export interface WhyAnswer extends Explanation {
  readonly node: string;
  /** Null for a name that no member has. */
  readonly status: string | null;
}

/** The answer to `reeve history`. */
export interface HistoryPage {
  /** Why it may be out of date: problems of this node's own network. */
  readonly warnings: readonly string[];
  /** As in `History`. */
  readonly first: number;
  readonly last: number;
  readonly entries: readonly HistoryEntry[];
}

/** All about one member: `GET v1/members/NAME`. */
export interface MemberDetail {
  readonly member: MemberRecord;
  readonly why: Explanation;
  /** Oldest first. */
  readonly history: readonly HistoryEntry[];
}

/** `GET v1/events`. */
export interface EventList {
  /** As in `History`. */
  readonly first: number;
  readonly last: number;
  readonly events: readonly HistoryEntry[];
}

/** Which entries to read; all conditions must hold. */
export interface HistoryFilter {
  /** Only those with a higher id. */
  readonly after?: number | undefined;
  /** ISO 8601, UTC, in the length of `at`. */
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  /** Chosen by the member that an entry is about, or by who told it. */
  readonly node?: ((name: string) => boolean) | undefined;
  readonly types?: readonly string[] | undefined;
  /** Keeps the newest. */
  readonly limit?: number | undefined;
}

/** True for an entry that a filter lets through; its limit is for whole lists. */
export function passes(entry: HistoryEntry, filter: HistoryFilter): boolean {
  const { after = 0, since = '', until, node, types } = filter;
  return (
    entry.id > after &&
    entry.at >= since &&
    (until === undefined || entry.at <= until) &&
    (types === undefined ||
      types.includes(entry.type) ||
      impliedTypes(entry).some((type) => types.includes(type))) &&
    (node === undefined || [entry.node, entry.by].some((name) => name !== undefined && node(name)))
  );
}

/** Of other members, maintenance and checks are known by their tags. */
function impliedTypes({ type, changed = [] }: HistoryEntry): readonly HistoryType[] {
  if (type !== 'update') return [];
  return [
    ...(changed.includes(MAINT_TAG) ? (['maint'] as const) : []),
    ...(changed.includes(HEALTH_TAG) ? (['check'] as const) : []),
  ];
}

/** The history as RPC and HTTP read it. */
export interface History {
  /** Oldest first. */
  entries(filter?: HistoryFilter): readonly HistoryEntry[];
  /** From this id on no entry is missing. 0 when there are none. */
  readonly first: number;
  readonly last: number;
  /** Entries from now on. */
  follow(options: BufferOptions<HistoryEntry>): Subscription<HistoryEntry>;
  /** The `join`, `leave` or `failed` that gave a member the status it has, however old it is. */
  statusOf(node: string): HistoryEntry | undefined;
}

/** Since when a member has its status, and who told of that, where it is on record. */
export interface StatusOrigin {
  /** ISO 8601, UTC. */
  readonly since?: string;
  readonly reportedBy?: string;
}

/** The entry that goes with each status. */
const TYPE_OF: Readonly<Partial<Record<MemberInfo['status'], HistoryType>>> = {
  alive: 'join',
  failed: 'failed',
  left: 'leave',
};

export function statusOriginOf(
  history: Pick<History, 'statusOf'>,
  { name, status }: Pick<MemberInfo, 'name' | 'status'>,
): StatusOrigin {
  const entry = history.statusOf(name);
  if (entry === undefined || entry.type !== TYPE_OF[status]) return {};
  const reporter = entry.by === name ? undefined : entry.by;
  return { since: entry.at, ...(reporter !== undefined && { reportedBy: reporter }) };
}
