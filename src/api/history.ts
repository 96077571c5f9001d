import type { MemberRecord } from './health.ts';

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

/** Selects history entries. An absent field selects all of them. */
export interface HistoryRequest {
  readonly after?: number | undefined;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  /** A regular expression; `new Expressions().optional(node ?? '')` compiles it. */
  readonly node?: string | undefined;
  readonly types?: readonly string[] | undefined;
  readonly limit?: number | undefined;
}
