// Detects a flag after the name of an event or a query, where Serf's syntax makes it the payload.

import { isSerf } from '../base/message.ts';
import type { MemberInfo } from '../events/event.ts';
import { flagOf, splitLine } from './argv.ts';
import { type CommandContext, failure, usageError, withAgent } from './command.ts';
import { type FlagTable, type FlagValues, RPC_FLAGS } from './flags.ts';
import { type Mistake, retyped, shownWords, type TypedLine, warnOfMistakes } from './likely-mistake.ts';
import { printable } from './style.ts';

const FILTERS = ['node', 'tag'];

/**
 * @param flags the value of every flag of the command
 * @param targets selects the members that the command reaches as typed
 */
export async function flagAsPayload(
  line: TypedLine,
  flags: FlagValues<typeof RPC_FLAGS> & Readonly<Record<string, unknown>>,
  context: CommandContext,
  targets: (members: readonly MemberInfo[]) => Iterable<string>,
): Promise<Mistake | undefined> {
  const [subject = '', payload = ''] = line.args;
  const { dashes, name, value } = flagOf(payload);
  const isOwn = Object.hasOwn(flags, name);
  const choosesHosts = FILTERS.includes(name) || Object.hasOwn(RPC_FLAGS, name);
  if (isSerf(context) || line.dashesAt !== undefined || dashes === '') return undefined;
  // A script may well send a payload such as --force, so only a person is warned.
  const looksLikeFlag = context.screen.showsErrors && /^--[a-z][\w-]*(?:=|$)/i.test(payload);
  // `readPayload` explains a late -stdin.
  const isKnown = (isOwn || choosesHosts) && !(name === 'stdin' && value === undefined);
  if (!isKnown && !looksLikeFlag) return undefined;
  const flag = value === undefined && typeof flags[name] !== 'boolean' ? `${payload}=VALUE` : payload;
  const query = { ...line, command: 'query', given: line.given.filter((each) => each.name in RPC_FLAGS) };
  const asFlag: Mistake['forms'][number] = isOwn
    ? ['use the flag', retyped(line, flag, subject)]
    : ['select hosts, which needs a query handler', retyped(query, flag, subject)];
  const mistake: Mistake = {
    problem: `${dashes}${name} follows the name, so it is sent as the payload and has no effect as a flag`,
    forms: [...(isKnown ? [asFlag] : []), ['send it as the payload', retyped(line, '--', subject, payload)]],
    hosts: [],
  };
  // A query with a late flag of its own, such as --json, still does what the user wants.
  const maySurprise = looksLikeFlag && !(isKnown && line.command === 'query');
  if (!choosesHosts && !maySurprise && !(isOwn && name === 'require')) return mistake;
  const members = await withAgent(context, flags, (client) => client.members()).catch(() => undefined);
  if (members !== undefined) return { ...mistake, hosts: [...targets(members)] };
  // The command is about to fail in the same way, probably because the flag had no effect.
  await warnOfMistakes(context, mistake);
  return undefined;
}

export function refuseExtraArguments(line: TypedLine, table: FlagTable, context: CommandContext): void {
  const { command, args, dashesAt } = line;
  if (args.length <= 2) return;
  const problem = 'Too many command line arguments. Only a name and payload must be specified.';
  if (isSerf(context) || !args.some((word) => word.startsWith('-'))) throw usageError(problem);
  const fixed = dashesAt === undefined ? corrected(line, table) : undefined;
  if (fixed !== undefined)
    throw failure(
      `${problem}\nNothing was sent, because flags go before the name: ${context.program} ${fixed}`,
    );
  throw usageError(
    `${problem} Flags and -- go before the name: ${context.program} ${command} [options] [--] NAME [PAYLOAD]`,
  );
}

/** As a payload, -results would repeat the event that the user only asks about. `--results=PATH` is not that flag. */
export function refuseLateResults(line: TypedLine, table: FlagTable, context: CommandContext): void {
  const [, payload = ''] = line.args;
  if (
    isSerf(context) ||
    line.dashesAt !== undefined ||
    !/^--?results(?:=(?:1|t|T|true|True|TRUE))?$/.test(payload)
  )
    return;
  const asPayload = corrected({ ...line, args: ['--', ...line.args] }, table);
  throw failure(
    `Nothing was sent, because flags go before the name: ${context.program} ${corrected(line, table)}\nTo send that word as the payload: ${context.program} ${asPayload}`,
  );
}

/** Returns the command with every flag before the name, or undefined if that would not be valid either. */
function corrected(line: TypedLine, table: FlagTable): string | undefined {
  const { given, args, pending, dashesAt } = splitLine(line.args, table, true);
  if (args.length > 2 || given.some(({ name }) => !Object.hasOwn(table, name))) return undefined;
  const flags = [...line.given, ...given].map(({ name, value }) =>
    table[name]?.type === 'boolean' && value === 'true' ? `-${name}` : `-${name}=${value}`,
  );
  if (pending !== undefined) flags.push(`-${pending}=VALUE`);
  if (dashesAt !== undefined) flags.push('--');
  return printable(shownWords([line.command, ...flags, ...args]));
}
