import { unreachable } from '../../../base/assert.ts';
import { textOfBytes } from '../../../base/bytes.ts';
import { plural } from '../../../base/text.ts';
import type { ClientQueryRecord } from '../../../servers/rpc/wire/records.ts';
import type { CommandContext } from '../../command.ts';
import { compactJson, goJson, payloadJson } from '../../format.ts';
import { nameText, palette } from '../../style.ts';
import type { QueryOutcome } from './outcome.ts';

export interface QueryReport {
  started(): void;
  record(record: ClientQueryRecord): void;
  finished(outcome: QueryOutcome): void;
}

/** The totals printed at the end of Serf's text output. */
export interface Totals {
  readonly acks: number;
  readonly responses: number;
}

const NEWLINE = 0x0a;

/** Strips the trailing newline from a response. */
function trimmed(payload: Uint8Array): Uint8Array {
  return payload.at(-1) === NEWLINE ? payload.subarray(0, payload.length - 1) : payload;
}

/** Prints Serf's text format (agent.md 15.4), with one line as soon as each ack or response arrives. */
export function textReport(
  name: string,
  noAck: boolean,
  totals: Totals,
  { out, screen }: CommandContext,
): QueryReport {
  const paint = palette(screen.colours);
  const shown = (from: string): string => paint.bold(nameText(from, screen));
  return {
    started: () => out.line(`Query '${name}' dispatched`),
    record: (record) => {
      switch (record.type) {
        case 'ack':
          out.line(paint.dim(`Ack from '${nameText(record.from, screen)}'`));
          return;
        case 'response': {
          // Scripts get the payload unchanged. A person must be able to tell its later lines from another response.
          const text = textOfBytes(trimmed(record.payload));
          out.line(
            `Response from '${shown(record.from)}': ${screen.interactive ? text.replaceAll('\n', '\n    ') : text}`,
          );
          return;
        }
        case 'silent':
          return;
        default:
          unreachable(record);
      }
    },
    finished: () => {
      if (!noAck) out.line(`Total Acks: ${totals.acks}`);
      out.line(`Total Responses: ${totals.responses}`);
    },
  };
}

/**
 * Groups identical responses. Prints each group with the number of responses and their senders. The largest group comes
 * first.
 */
export function groupReport(name: string, { out, screen }: CommandContext): QueryReport {
  const paint = palette(screen.colours);
  return {
    started: () => out.line(`Query '${name}' dispatched`),
    record: () => undefined,
    finished: (outcome) => {
      for (const { names, payload } of groupAnswers(outcome.answers)) {
        const count = plural(names.length, 'node');
        const list = names.map((each) => nameText(each, screen)).join(', ');
        out.line(`\n${paint.bold(count)} ${paint.dim(`(${list})`)}:`);
        for (const line of textOfBytes(trimmed(payload)).split('\n')) out.line(`    ${line}`);
      }
      if (outcome.answers.size === 0) out.line('\nNobody answered.');
    },
  };
}

interface Group {
  readonly names: readonly string[];
  readonly payload: Uint8Array;
}

function groupAnswers(answers: QueryOutcome['answers']): Group[] {
  const groups = new Map<string, { names: string[]; payload: Uint8Array }>();
  for (const [name, payload] of answers) {
    const key = textOfBytes(trimmed(payload));
    groups.getOrInsert(key, { names: [], payload }).names.push(name);
  }
  return [...groups.values()]
    .map(({ names, payload }) => ({ names: names.sort(), payload }))
    .sort((a, b) => b.names.length - a.names.length);
}

/**
 * Prints Serf's JSON format when the query ends. With `grouped`, groups identical responses and lists missing members.
 */
export function jsonReport(grouped: boolean, { out }: CommandContext): QueryReport {
  return {
    started: () => undefined,
    record: () => undefined,
    finished: ({ acks, answers, missing, failed }) => {
      const Acks = acks.length === 0 ? null : acks;
      if (!grouped) {
        const Responses = new Map([...answers].map(([from, payload]) => [from, textOfBytes(payload)]));
        out.line(goJson({ Acks, Responses }));
        return;
      }
      const Groups = groupAnswers(answers).map(({ names, payload }) => ({
        Count: names.length,
        From: names,
        Payload: textOfBytes(payload),
      }));
      out.line(goJson({ Acks, Groups, Missing: missing, Failed: failed }));
    },
  };
}

/** Prints one JSON line as soon as each record arrives, and a final line when the query ends. */
export function linesReport({ out }: CommandContext): QueryReport {
  return {
    started: () => undefined,
    record: (record) => {
      if (record.type === 'ack') out.line(compactJson({ type: 'ack', from: record.from }));
      if (record.type !== 'response') return;
      out.line(compactJson({ type: 'response', from: record.from, ...payloadJson(record.payload) }));
    },
    finished: ({ acks, answers, missing, failed }) => {
      out.line(compactJson({ type: 'done', acks: acks.length, responses: answers.size, missing, failed }));
    },
  };
}
