// The actions of `reeve handlers` that also work on other members.

import type { LostRecord, RunRecord } from '../../../api/handlers.ts';
import type { RemoteOperationName, ReplyOf, RequestOf } from '../../../api/operations.ts';
import { hasShortName } from '../../../api/remote.ts';
import { listed } from '../../../base/format.ts';
import { type CommandContext, usageError, withAgent } from '../../command.ts';
import type { FlagValues, OutputFormat, RPC_FLAGS } from '../../flags.ts';
import { palette, printable } from '../../style.ts';
import { askMembers, type Targets } from '../remote/ask.ts';
import { type Reading, reportAnswers } from '../remote/report.ts';
import { lostText } from './lost-text.ts';
import { outcomeText, runsText } from './text.ts';

interface Call {
  readonly context: CommandContext;
  readonly name: string;
  readonly format: OutputFormat;
  readonly flags: FlagValues<typeof RPC_FLAGS> &
    Targets & { readonly id: number; readonly lost: string; readonly all: boolean; readonly limit: number };
}

const ACTIONS: Readonly<Record<string, (call: Call) => Promise<number>>> = { log, lost, rerun, dismiss };

export function actOnMembers(action: string, call: Call): Promise<number> {
  const act = ACTIONS[action];
  if (act === undefined)
    throw usageError("-node and -tag apply only to 'log', 'lost', 'rerun' and 'dismiss'");
  if ((action !== 'dismiss' || call.flags.all) && !hasShortName(call))
    throw usageError(
      `with -node or -tag, give the handler's short name, which '${call.context.program} status' prints`,
    );
  return act(call);
}

async function ask<N extends RemoteOperationName>(
  { context, format, flags, name }: Call,
  operation: N,
  request: RequestOf<N>,
  reading: Omit<Reading<ReplyOf<N>>, 'nobody'>,
): Promise<number> {
  const answers = await withAgent(context, flags, (client) => askMembers(client, flags, operation, request));
  const nobody = `No selected host has ${operation === 'handler-dismiss' ? 'handlers' : `a handler '${name}'`}.`;
  return reportAnswers(answers, { context, format, targets: flags, reading: { ...reading, nobody } });
}

function log(call: Call): Promise<number> {
  const options = { paint: palette(call.context.screen.colours), now: Date.now() };
  const withoutTimes = ({ id: _id, started: _started, duration_ms: _ms, ...rest }: RunRecord) => rest;
  return ask(
    call,
    'handler-log',
    { name: call.name, limit: call.flags.limit },
    {
      text: (runs) => runsText(runs, options),
      withoutTimes: (runs) => runs.map(withoutTimes),
      omitted: (runs) => (runs.length > 0 ? 'the output' : undefined),
    },
  );
}

function lost(call: Call): Promise<number> {
  const withoutTime = ({ at: _at, ...rest }: LostRecord['events'][number]) => rest;
  return ask(
    call,
    'handler-lost',
    { name: call.name },
    {
      text: (record) => lostText(record, true),
      withoutTimes: (record) => ({ ...record, events: record.events.map(withoutTime) }),
      omitted: ({ events }) => (events.length > 0 ? 'the payloads' : undefined),
    },
  );
}

function rerun(call: Call): Promise<number> {
  const { name, flags, context } = call;
  if (flags.all || flags.id !== 0 || flags.lost === '')
    throw usageError(
      "with -node or -tag, 'rerun' needs -lost=EVENT and takes neither -id nor -all, because it would otherwise repeat runs that have succeeded or been overtaken",
    );
  const paint = palette(context.screen.colours);
  return ask(
    call,
    'handler-rerun',
    { name, run: 0, lost: flags.lost },
    {
      text: (outcome) => outcomeText(outcome, paint) + (outcome.warning ? `\n${outcome.warning}` : ''),
      result: ({ ok }) => (ok ? 'ok' : 'failed'),
      omitted: ({ ok }) => (ok ? undefined : 'the output'),
    },
  );
}

function dismiss(call: Call): Promise<number> {
  const { name, flags } = call;
  const reading: Omit<Reading<ReplyOf<'handler-dismiss'>>, 'nobody'> = {
    text: ({ handlers, warning }) => {
      if (handlers.length === 0) return 'nothing to dismiss';
      const names = listed(handlers.map((handler) => `'${printable(handler)}'`));
      return `dismissed for ${names}${warning === undefined ? '' : `; ${printable(warning)}`}`;
    },
    result: ({ handlers }) => (handlers.length === 0 ? 'skipped' : 'ok'),
  };
  return flags.all
    ? ask(call, 'handler-dismiss-all', { name }, reading)
    : ask(call, 'handler-dismiss', { event: name }, reading);
}
