import { computed, signal } from '@preact/signals';
import type { HealthRecord, MemberListRecord, MemberRecord } from '../../api/health.ts';
import type { HistoryEntry } from '../../api/history.ts';
import type { PublicHandlerStatus, PublicRendererStatus } from '../../api/public-status.ts';
import { type MemberHistories, memberHistoriesOf } from '../model/lanes.ts';
import { inOrder } from '../model/members.ts';
import { finder } from '../model/search.ts';
import { isOut } from '../model/service-status.ts';

/** How this page stands with its agent. `since`: when it last answered; `locked`: a token opens it. */
export interface Link {
  readonly state: 'starting' | 'live' | 'lost' | 'locked' | 'denied';
  readonly since: number;
  /** Why the agent does not tell, in its words. */
  readonly why?: string;
}

/** What is known. Only `live.ts` writes these. */
export const link = signal<Link>({ state: 'starting', since: 0 });
export const answer = signal<MemberListRecord | undefined>(undefined);
export const health = signal<HealthRecord | undefined>(undefined);
export const renderers = signal<readonly PublicRendererStatus[] | undefined>(undefined);
export const handlers = signal<readonly PublicHandlerStatus[] | undefined>(undefined);
/** What lanes are made of, oldest first. */
export const past = signal<readonly HistoryEntry[]>([]);
/** The newest entries of all kinds, oldest first. */
export const recent = signal<readonly HistoryEntry[]>([]);
/** What the agent's clock is ahead of this browser's. */
export const ahead = signal(0);
/** The agent's time, to which all others are compared; moves every few seconds. */
export const now = signal(Date.now());

/** The choices that make up a view of it; they are kept in the page's address, so that a wall shows the same after a reload. */
export const query = signal('');
export const status = signal('');
export const hours = signal(6);
export const selected = signal('');

export const members = computed<readonly MemberRecord[]>(() => inOrder(answer.value?.members ?? []));
export const memberHistories = computed<MemberHistories>(() => memberHistoriesOf(past.value));

/** So short a time is shown at least. */
const MIN_SPAN_MS = 5 * 60_000;

/** What lanes show: the chosen time, but none from which nothing is known. */
export const stretch = computed(() => {
  const to = now.value;
  const first = past.value[0] === undefined ? to : Date.parse(past.value[0].at);
  return { from: Math.max(to - hours.value * 3_600_000, Math.min(first, to - MIN_SPAN_MS)), to };
});

/** Members that the search finds, whatever their status. */
export const found = computed(() => members.value.filter(finder(query.value)));

/** Members that failed or came back lately are troubled, whatever they are now. */
export const unstable = computed(() => {
  const { from } = stretch.value;
  const names = new Set<string>();
  for (const [name, entries] of memberHistories.value.of) {
    if (entries.some(({ type, at }) => type === 'failed' && Date.parse(at) >= from)) names.add(name);
  }
  for (const member of members.value) if (member.status === 'failed') names.add(member.name);
  return names;
});

export const shown = computed(() => {
  const wanted = status.value;
  if (wanted === '') return found.value;
  if (wanted === 'troubled') return found.value.filter(({ name }) => unstable.value.has(name));
  if (wanted === 'out') return found.value.filter(isOut);
  return found.value.filter((member) => member.status === wanted);
});

/** True when the list is not of now. */
export const stale = computed(() => link.value.state === 'lost' || (answer.value?.warnings.length ?? 0) > 0);
