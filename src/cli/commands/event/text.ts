import {
  BACK_WITHOUT_RUN,
  EVENT_RESULTS,
  type EventResult,
  type FoundEvent,
  type MemberResult,
} from '../../../api/event-results.ts';
import { moduleText } from '../../../api/handlers.ts';
import { decodeBase64 } from '../../../base/base64.ts';
import { textOfBytes } from '../../../base/bytes.ts';
import { listed, span } from '../../../base/format.ts';
import { plural, shellWord } from '../../../base/text.ts';
import type { CommandContext } from '../../command.ts';
import { tableLines } from '../../layout.ts';
import { clip, type Paint, palette, printable } from '../../style.ts';

/** In a larger cluster, a terminal shows rows only for the members that need attention. */
const MAX_ROWS = 20;
const MAX_SHOWN_PAYLOAD = 60;

const SUMMARY_WORDS: Partial<Record<EventResult, string>> = {
  'no handler': 'without a handler',
  absent: 'absent (may still run the event later)',
};

const isFine = ({ result, reason }: MemberResult): boolean =>
  (result === 'succeeded' || result === 'no handler') && reason === undefined;
const isAway = ({ result, reason }: MemberResult): boolean =>
  result === 'absent' && reason !== BACK_WITHOUT_RUN;

export function resultLines(
  members: readonly MemberResult[],
  { screen, program }: CommandContext,
  excusesEphemeral: boolean,
): string[] {
  const { green, red, yellow, dim } = palette(screen.colours);
  const paints: Partial<Record<EventResult, Paint>> = {
    succeeded: green,
    failed: red,
    dropped: red,
    'no handler': dim,
  };
  const isLarge = screen.interactive && members.length > MAX_ROWS;
  const rows = EVENT_RESULTS.flatMap((wanted) => members.filter(({ result }) => result === wanted))
    .filter((member) => !(isLarge && isFine(member)))
    .map((member) => [
      printable(member.name),
      (paints[member.result] ?? yellow)(member.result),
      printable(detailOf(member, program, excusesEphemeral)),
    ]);
  return [
    ...tableLines(rows).map((line) => line.trimEnd()),
    ...absenceAdvice(members, program),
    summary(members),
  ];
}

export function absenceAdvice(members: readonly MemberResult[], program: string): string[] {
  if (!members.some(isAway)) return [];
  return [
    `Absent members may still run this event when they return, even after a newer one, or may never get it. If a host is gone, remove it with '${program} force-leave NAME'.`,
  ];
}

export function foundLine({ name, payload, age_ms: ms, event_id: id }: FoundEvent): string {
  const text = clip(printable(textOfBytes(decodeBase64(payload))), MAX_SHOWN_PAYLOAD);
  const what = text === '' ? 'without a payload' : `with the payload '${text}'`;
  return `Results of the event '${printable(name)}' ${what}, received ${span(ms)} ago (ID ${id}):`;
}

function detailOf(
  { name, result, reason, duration_ms: ms, handlers, ephemeral }: MemberResult,
  program: string,
  excusesEphemeral: boolean,
): string {
  const names = handlers.filter((handler) => handler.result === result);
  const first = names[0]?.name ?? '';
  if (result === 'failed') {
    const word = /^[\w.-]+ \(\d+\)$/.test(first) ? `"${first}"` : shellWord(first);
    const others = names.length > 1 ? `; ${handlersText(names.slice(1))} also failed` : '';
    return `${reason}${others}; on ${name}, see '${program} handlers log ${word}'`;
  }
  if (ephemeral && excusesEphemeral) return `${reason}; ephemeral, so it does not change the exit code`;
  if (reason !== undefined || names.length === 0) return reason ?? '';
  return ms === undefined ? handlersText(names) : `${span(ms)}  ${handlersText(names)}`;
}

function handlersText(handlers: MemberResult['handlers']): string {
  const names = handlers.map((handler) => `'${handler.name}'${moduleText(handler)}`);
  return `${names.length > 1 ? 'handlers' : 'handler'} ${listed(names)}`;
}

/** The members that count as successes although their handlers may have ignored the event. */
export function countUnfiltered(members: readonly MemberResult[]): number {
  return members.filter(
    ({ result, handlers }) => result === 'succeeded' && handlers.every((handler) => handler.unfiltered),
  ).length;
}

export function summary(members: readonly MemberResult[]): string {
  const counts = EVENT_RESULTS.flatMap((wanted) => {
    const { length } = members.filter(({ result }) => result === wanted);
    const areBack = wanted === 'absent' && !members.some(isAway);
    const words = areBack ? 'back with no record of a run' : (SUMMARY_WORDS[wanted] ?? wanted);
    return length === 0 ? [] : `${length} ${words}`;
  });
  const unfiltered = countUnfiltered(members);
  const doubt = `; on ${plural(unfiltered, 'member')}, only unfiltered handlers ran, which may have ignored the event`;
  return counts.join(', ') + (unfiltered > 0 ? doubt : '');
}

export function progressLine(members: readonly MemberResult[]): string {
  const names = members.filter(({ final }) => !final).map(({ name }) => name);
  const failed = members.filter(({ result }) => result === 'failed').length;
  const done = `${members.length - names.length} of ${members.length} finished${failed > 0 ? `, ${failed} failed` : ''}`;
  return printable(`${done}; waiting for ${listed(names)}`);
}
