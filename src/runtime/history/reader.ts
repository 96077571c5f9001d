import type { HistoryEntry, HistoryType } from '../../api/history.ts';
import { HEALTH_TAG, MAINT_TAG } from '../../api/service.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { BufferOptions, Subscription } from '../../events/subscription.ts';

/** Which entries to read; all conditions must hold. */
export interface HistoryFilter {
  /** Only entries with a higher id. */
  readonly after?: number | undefined;
  /** The earliest time to include: ISO 8601 in UTC, with the same precision as `at`. */
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  /**
   * Filters entries by member name. An entry matches if it is about a matching member or was reported by a matching
   * member.
   */
  readonly node?: ((name: string) => boolean) | undefined;
  readonly types?: readonly string[] | undefined;
  /** The maximum number of entries to return. If more entries match, the newest entries are returned. */
  readonly limit?: number | undefined;
}

/** Selects the last `ms`. Excludes the entries that were recorded while the wall clock was far ahead. */
export function recent(now: Date, ms: number): Pick<HistoryFilter, 'since' | 'until'> {
  const timeAt = (offset: number): string => new Date(now.getTime() + offset).toISOString();
  return { since: timeAt(-ms), until: timeAt(ms) };
}

/** True if the entry matches the filter. `limit` is ignored, because a limit applies only to lists. */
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

/**
 * Returns the entry types, other than `update`, under which a filter finds a tag update. This node learns about other
 * members' maintenance and checks only through tag updates, so a filter for those types must also find the updates.
 */
function impliedTypes({ type, changed = [] }: HistoryEntry): readonly HistoryType[] {
  if (type !== 'update') return [];
  return [
    ...(changed.includes(MAINT_TAG) ? (['maint'] as const) : []),
    ...(changed.includes(HEALTH_TAG) ? (['check'] as const) : []),
  ];
}

/** The read-only view of the history that RPC and HTTP use. */
export interface History {
  /** Returns the entries that match the filter, oldest first. */
  entries(filter?: HistoryFilter): readonly HistoryEntry[];
  /** The history is complete from this id onward. The value is 0 if the history has no entries. */
  readonly first: number;
  readonly last: number;
  follow(options: BufferOptions<HistoryEntry>): Subscription<HistoryEntry>;
  /** Returns the `join`, `leave` or `failed` entry that set the member's current status, however old the entry is. */
  statusOf(node: string): HistoryEntry | undefined;
}

/**
 * When a member got its current status, and which member reported that status. Each field is present only if it was
 * recorded.
 */
export interface StatusOrigin {
  /** ISO 8601, UTC. */
  readonly since?: string;
  readonly reportedBy?: string;
}

/** The entry type that records each member status. */
const TYPE_OF: Readonly<Partial<Record<MemberInfo['status'], HistoryType>>> = {
  alive: 'join',
  failed: 'failed',
  left: 'leave',
};

export function statusOriginOf(
  history: Pick<History, 'statusOf'>,
  { name, status, since }: Pick<MemberInfo, 'name' | 'status' | 'since'>,
): StatusOrigin {
  const entry = history.statusOf(name);
  if (entry === undefined || entry.type !== TYPE_OF[status]) return since === undefined ? {} : { since };
  // No peer reports when a member returned.
  if (entry.unobserved === true && entry.type === 'join') return {};
  if (entry.unobserved === true) return { since: entry.since ?? since ?? entry.at };
  const reporter = entry.by === name ? undefined : entry.by;
  return { since: entry.at, ...(reporter !== undefined && { reportedBy: reporter }) };
}
