// Prints the answers of other members to `handlers` and `reload`, and decides the exit code.

import type { MemberAnswer } from '../../../api/remote.ts';
import { listed } from '../../../base/format.ts';
import { escapeForTerminal } from '../../../base/terminal-escape.ts';
import { type CommandContext, EXIT } from '../../command.ts';
import type { OutputFormat } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { GAP } from '../../layout.ts';
import { palette, printable } from '../../style.ts';
import { isForeign, type Targets } from './ask.ts';
import { reasonOf, reasonText } from './reasons.ts';

type Result = 'ok' | 'skipped' | 'failed' | 'unknown';

/** How a command reads the replies. */
export interface Reading<Reply> {
  readonly text: (reply: Reply) => string;
  /** Default: `ok`. */
  readonly result?: (reply: Reply) => Result;
  /** For replies with times, which are never equal: the rest of the reply. The first host then stands for the others. */
  readonly withoutTimes?: (reply: Reply) => unknown;
  /** What a host without `remote_admin` has omitted from this reply, if anything. */
  readonly omitted?: (reply: Reply) => string | undefined;
  /** The error if no selected host can do the work. */
  readonly nobody: string;
}

interface Report<Reply> {
  readonly context: CommandContext;
  readonly format: OutputFormat;
  readonly targets: Targets;
  readonly reading: Reading<Reply>;
}

type Judged<Reply> = MemberAnswer<Reply> & { readonly result: Result };

const lacksHandler = ({ code }: MemberAnswer): boolean => code === 'ERR_HANDLER_UNKNOWN';

export function reportAnswers<Reply>(answers: readonly MemberAnswer<Reply>[], report: Report<Reply>): number {
  const { context, format, reading } = report;
  const hosts = answers.map((answer) => ({ ...answer, result: resultOf(answer, report) }));
  if (format === 'json') context.out.line(goJson({ hosts: hosts.map(withReason) } as Json));
  else context.out.line(hostsText(hosts, report));
  if (hosts.some(({ result }) => result === 'failed')) return EXIT.error;
  if (hosts.some(({ result }) => result === 'unknown')) return EXIT.incomplete;
  if (!hosts.every((host) => isForeign(host) || lacksHandler(host))) return EXIT.ok;
  context.out.error(printable(reading.nobody));
  return EXIT.error;
}

function resultOf<Reply>(answer: MemberAnswer<Reply>, { reading, targets }: Report<Reply>): Result {
  if (answer.reply !== undefined) return reading.result?.(answer.reply) ?? 'ok';
  if (isForeign(answer)) return targets.node.includes(answer.node) ? 'failed' : 'skipped';
  if (answer.state !== 'error') return 'unknown';
  return lacksHandler(answer) || answer.code === 'ERR_HANDLER_NOT_LOST' ? 'skipped' : 'failed';
}

function withReason(host: Judged<unknown>): object {
  return host.reply === undefined ? { ...host, reason: host.text ?? reasonText(reasonOf(host)) } : host;
}

/** The problems come last, where they stay on the screen. */
const ORDER: readonly Result[] = ['skipped', 'ok', 'unknown', 'failed'];

function hostsText<Reply>(hosts: readonly Judged<Reply>[], { context, reading }: Report<Reply>): string {
  const paint = palette(context.screen.colours);
  const paints = { skipped: paint.dim, ok: paint.bold, unknown: paint.yellow, failed: paint.red };
  const groups = Map.groupBy(hosts, ({ result, state, code, text, reply }) =>
    JSON.stringify([result, state, code, text, reply && (reading.withoutTimes?.(reply) ?? reply)]),
  );
  const sections = ORDER.flatMap((result) =>
    [...groups.values()].flatMap((group) => {
      const [first] = group;
      if (first?.result !== result) return [];
      const names = group.map(({ node }) => printable(node));
      const title = paints[result](result === 'skipped' ? listed(names) : names.join(', '));
      const body = bodyOf(first, reading);
      if (!body.includes('\n')) return `${title}: ${body}`;
      const hasTimes = reading.withoutTimes !== undefined && names.length > 1;
      return `${title}${hasTimes ? ` (with the times of ${names[0]})` : ''}:\n${body.replace(/^(?=.)/gm, GAP)}`;
    }),
  );
  return [...sections, ...omissions(hosts, reading).map(paint.dim)].join('\n');
}

function bodyOf<Reply>(host: Judged<Reply>, reading: Reading<Reply>): string {
  if (host.reply !== undefined) return escapeForTerminal(reading.text(host.reply));
  if (host.text !== undefined) return escapeForTerminal(host.text);
  const reason = reasonText(reasonOf(host));
  if (host.result === 'skipped') return `skipped (${reason})`;
  return isForeign(host) ? `not a reeve agent (${reason}), so it cannot answer` : reason;
}

function omissions<Reply>(hosts: readonly Judged<Reply>[], { omitted }: Reading<Reply>): string[] {
  const omittedBy = ({ reply, admin }: Judged<Reply>) => (reply && !admin ? omitted?.(reply) : undefined);
  return [...Map.groupBy(hosts, omittedBy)].flatMap(([what, group]) => {
    const names = listed(group.map(({ node }) => printable(node)));
    return what === undefined ? [] : `Not shown without remote_admin on ${names}: ${what}`;
  });
}
