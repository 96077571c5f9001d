import type { LostRecord, RerunAllRecord } from '../../../api/handlers.ts';
import { plural } from '../../../base/text.ts';
import { tableLines } from '../../layout.ts';
import { printable } from '../../style.ts';

/** Names the flag without a command to paste, because it would install an old release over a new one. */
const OVERTAKEN_HINT = [
  'A plain rerun never runs an overtaken event, because an old deploy would undo a new one.',
  'Only if the events are independent of each other, as for a cache purge, add the flag -all to run them.',
];

/** @param isRemote true for the record of another member, which may lack the payloads */
export function lostText({ events, unlisted, forgotten = [] }: LostRecord, isRemote = false): string {
  if (events.length + unlisted === 0) return 'No lost events';
  const rows = events.map(({ at, cause, overtaken, name, ...rest }) => [
    at.replace(/\.\d+Z$/, 'Z'),
    cause,
    overtaken ? 'overtaken' : 'newest',
    printable(name),
    payloadText(rest),
  ]);
  const titles = ['LOST AT', 'CAUSE', 'ORDER', 'EVENT', rows.some((row) => row.at(-1)) ? 'PAYLOAD' : ''];
  const counted = unlisted - forgotten.length;
  const sections = [
    rows.length === 0 ? [] : tableLines([titles, ...rows]),
    counted === 0 ? [] : [`The agent has only counted up to ${plural(counted, 'more event')}.`],
    forgotten.map((name) => `The peers no longer have at least one missed event '${printable(name)}'.`),
    events.some(({ overtaken }) => overtaken) ? OVERTAKEN_HINT.slice(0, isRemote ? 1 : undefined) : [],
  ];
  return sections.flatMap((lines) => (lines.length === 0 ? [] : lines.join('\n'))).join('\n\n');
}

function payloadText({ payload, payload_base64: base64 }: Partial<LostRecord['events'][number]>): string {
  if (payload !== undefined) return printable(JSON.stringify(payload));
  return base64 === undefined ? '' : printable(`base64:${base64}`);
}

export function rerunAllText({ succeeded, failed, remaining }: RerunAllRecord, lostCommand: string): string {
  if (succeeded + failed + remaining === 0) return 'No lost events to run';
  const counts = `${succeeded} succeeded, ${failed} failed, ${remaining} not run`;
  return failed + remaining === 0 ? counts : `${counts}\nTo see what is still lost, run '${lostCommand}'.`;
}
