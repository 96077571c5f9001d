// Formats the member list as Serf's text (agent.md 15.3), as JSON, or as a table for terminals.

import { outOfService } from '../../../api/service.ts';
import { isInternalTag } from '../../../api/services.ts';
import { hostPort, ipText } from '../../../base/address.ts';
import { escapeLineForTerminal } from '../../../base/terminal-escape.ts';
import { plural } from '../../../base/text.ts';
import { wrapWords } from '../../../base/wrap.ts';
import { isStopped } from '../../../events/absence.ts';
import type { MemberInfo, MemberStatus } from '../../../events/event.ts';
import { type Json, sortedByBytes } from '../../format.ts';
import { BELOW, fitColumns, nextColumnAt, serfTable, tableLines } from '../../layout.ts';
import { cells, clip, fill, type Paint, type Palette, printable } from '../../style.ts';

/**
 * Formats the members as Serf does. A pipe may end on a terminal, so control characters are escaped.
 * @param isVerbatim true under the name `serf`, whose scripts get Serf's bytes
 */
export function membersText(members: readonly MemberInfo[], detailed: boolean, isVerbatim = false): string {
  const rows = members.map((member) => plainRow(member, detailed));
  return serfTable(isVerbatim ? rows : rows.map((row) => row.map(escapeLineForTerminal))).trim();
}

function plainRow(member: MemberInfo, detailed: boolean): string[] {
  const row = [member.name, addressText(member), member.status, tagWords(member).join(',')];
  return detailed ? [...row, ...versionCells(member)] : row;
}

/** Returns a member's version cells: Serf's two protocol version columns, and the release if the member runs reeve. */
function versionCells({ delegateCur, delegateMin, delegateMax, agent }: MemberInfo): string[] {
  const range = `Available Protocol Range: [${delegateMin}, ${delegateMax}]`;
  return [`Protocol Version: ${delegateCur}`, range, ...(agent === undefined ? [] : [`Agent: ${agent}`])];
}

function tagWords(member: MemberInfo, hidesInternalTags = false): string[] {
  const isOurs = (key: string): boolean => isInternalTag(key) || key.startsWith('reeve.');
  const isShown = ([key]: readonly [string, string]): boolean => !(hidesInternalTags && isOurs(key));
  return sortedByBytes(member.tags)
    .filter(isShown)
    .map(([key, value]) => `${key}=${value}`);
}

/** Formats the member's address as `IP:PORT`. If the address is invalid, the host part is empty, as in Go. */
function addressText(member: MemberInfo): string {
  return hostPort({ ip: ipText(member.addr) ?? '', port: member.port });
}

/** The member list in Serf's JSON format, where an empty list is null. */
export function membersJson(members: readonly MemberInfo[]): Json {
  return { members: members.length === 0 ? null : members.map(memberJson) };
}

/** One member as JSON, in the order of Serf's fields. */
export function memberJson(member: MemberInfo): Json {
  return {
    name: member.name,
    addr: addressText(member),
    port: member.port,
    tags: member.tags,
    status: member.status,
    protocol: { max: member.delegateMax, min: member.delegateMin, version: member.delegateCur },
    ...(member.agent === undefined ? {} : { agent: member.agent }),
    ...(member.expectedBack === undefined ? {} : { expected_back: member.expectedBack }),
    ...(member.since === undefined ? {} : { since: member.since }),
    ...(member.reportedBy === undefined ? {} : { reported_by: member.reportedBy }),
  };
}

export interface Note {
  readonly title: string;
  readonly cell: (member: MemberInfo) => string;
}

export interface TableOptions {
  readonly paint: Palette;
  /** The table's width in terminal cells. Long tags wrap, or are truncated if `clip` is set. */
  readonly width: number;
  readonly detailed: boolean;
  /** True to truncate each member's row to one line. */
  readonly clip: boolean;
  /** True to omit the tags that reeve uses internally. */
  readonly hidesInternalTags?: boolean;
  /** Extra columns that follow the status column, such as the time when the status last changed. */
  readonly notes?: readonly Note[];
}

/**
 * Returns the SINCE column (when the status changed) and the REPORTED BY column (which member reported the departure).
 * A column is omitted if the agent has no data for that column.
 */
export function statusNotes(members: readonly MemberInfo[], now: Date): readonly Note[] {
  const since: Note = { title: 'SINCE', cell: (member) => sinceText(member.since, now) };
  const by: Note = { title: 'REPORTED BY', cell: ({ reportedBy = '' }) => printable(reportedBy) };
  if (members.every((member) => member.since === undefined)) return [];
  return members.some((member) => member.reportedBy !== undefined) ? [since, by] : [since];
}

/** Formats a time as `14:02`, or as `Dec 21 14:02` if the date is not today. */
function sinceText(since: string | undefined, now: Date): string {
  if (since === undefined) return '';
  const at = new Date(since);
  const time = `${String(at.getHours()).padStart(2, '0')}:${String(at.getMinutes()).padStart(2, '0')}`;
  return at.toDateString() === now.toDateString() ? time : `${at.toDateString().slice(4, 10)} ${time}`;
}

/** The minimum width of the tags column. If less space is left, tags are printed on separate, indented lines. */
const MIN_TAGS_WIDTH = 20;

/**
 * Formats the table for a terminal. The table has a heading and one line per member. A member takes several lines if
 * its columns or tags do not fit.
 */
export function membersTable(members: readonly MemberInfo[], options: TableOptions): string[] {
  const { paint, notes = [], detailed } = options;
  const heading = [
    'NAME',
    'ADDRESS',
    'STATUS',
    ...notes.map(({ title }) => title),
    ...(detailed ? ['PROTOCOL', 'AGENT'] : []),
  ];
  const rows = members.map((member) => [
    paint.bold(printable(member.name)),
    paint.dim(addressText(member)),
    isStopped(member) ? paint.yellow('left (stopped)') : statusPaint(member.status, paint)(member.status),
    ...notes.map(({ cell }) => paint.dim(cell(member))),
    ...(detailed
      ? [`${member.delegateCur} [${member.delegateMin}-${member.delegateMax}]`, member.agent ?? ''].map(
          paint.dim,
        )
      : []),
  ]);
  const { kept, below } = fitColumns(heading, rows, options.clip ? Number.POSITIVE_INFINITY : options.width);
  const isFolded = below.some((lines) => lines.length > 0);
  const tagsAt = isFolded ? options.width : nextColumnAt(kept);
  const [head = '', ...starts] = tableLines(kept);
  const titles =
    options.clip || options.width - tagsAt >= MIN_TAGS_WIDTH ? `${fill(head, tagsAt)}TAGS` : head;
  const body = members.flatMap((member, at) => {
    const tags = tagWords(member, options.hidesInternalTags).map(printable);
    const [first = '', ...rest] = withTags(starts[at] ?? '', tags, tagsAt, options);
    return [first, ...(below[at] ?? []), ...rest];
  });
  return [paint.dim(clip(titles, options.width)), ...body];
}

/** Appends the tags to a member's row, in the column `tagsAt`. Tags that do not fit in the row go on the next lines. */
function withTags(start: string, words: readonly string[], tagsAt: number, options: TableOptions): string[] {
  const { paint, width } = options;
  const available = width - tagsAt;
  if (options.clip) {
    const shown = clip(words.join(' '), Math.max(available, 0));
    return [shown === '' ? start : fill(start, tagsAt) + paint.dim(shown)];
  }
  const beside = available >= MIN_TAGS_WIDTH;
  const painted = words.map((word) => paintTag(word, paint));
  const lines = wrapWords(painted, beside ? available : width - BELOW.length, cells);
  if (!beside || lines.length === 0) return [start, ...lines.map((line) => BELOW + line)];
  return lines.map((line, at) => fill(at === 0 ? start : '', tagsAt) + line);
}

function paintTag(word: string, paint: Palette): string {
  const equals = word.indexOf('=') + 1;
  return paint.dim(word.slice(0, equals)) + word.slice(equals);
}

function statusPaint(status: MemberStatus, paint: Palette): Paint {
  switch (status) {
    case 'alive':
      return paint.green;
    case 'failed':
      return (text) => paint.bold(paint.red(text));
    case 'leaving':
      return paint.yellow;
    default:
      return paint.dim;
  }
}

const STATUSES: readonly MemberStatus[] = ['alive', 'failed', 'leaving', 'left', 'none'];

/** Formats a summary such as `3 members: 2 alive, 1 failed`. */
export function membersSummary(members: readonly MemberInfo[], paint: Palette): string {
  const counts = STATUSES.flatMap((status) => {
    const count = members.filter((member) => member.status === status).length;
    return count === 0 ? [] : [statusPaint(status, paint)(`${count} ${status}`)];
  });
  const total = plural(members.length, 'member');
  const inMaintenance = members.filter(
    (member) => member.status === 'alive' && outOfService(member) === 'maintenance',
  ).length;
  const service = inMaintenance === 0 ? '' : paint.yellow(` (${inMaintenance} of them in maintenance)`);
  const [alive = '', ...others] = counts;
  return counts.length === 0 ? total : `${total}: ${[alive + service, ...others].join(', ')}`;
}
