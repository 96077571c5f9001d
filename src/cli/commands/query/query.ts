import { bytesOfText } from '../../../base/bytes.ts';
import { parseDuration } from '../../../base/duration.ts';
import type { QueryUntil } from '../../../base/requests.ts';
import { PING_QUERY } from '../../../rpc/protocol.ts';
import {
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  failure,
  readTags,
  usageError,
  withAgent,
} from '../../command.ts';
import { FORMAT_FLAGS, RPC_FLAGS } from '../../flags.ts';
import type { Output } from '../../output.ts';
import { nameText } from '../../style.ts';
import { type QueryOutcome, QueryTally, queryTargets, startQuery } from './outcome.ts';
import { groupReport, jsonReport, linesReport, type QueryReport, textReport } from './report.ts';

/** The wire has one byte for it. */
const MAX_RELAY_FACTOR = 255;

/** `query` (agent.md 15.4): text as answers come in, JSON once at the end. */
export const command = defineCommand({
  command: 'query <name> [payload]',
  examples: [
    ['uptime', 'Ask every node'],
    ['-tag role=web -timeout=5s load', 'Ask the web servers, for 5 seconds'],
    ['-node=db1 -node=db2 backup full', 'Ask two, with a payload'],
    ['--group version', 'Equal answers once, with who gave them'],
    ['--strict deploy v42 && echo ok', 'Only if all answered, and well'],
    ['--json uptime', 'Answers as JSON, at the end'],
  ],
  describe: [
    'Asks the cluster a question: handlers for queries of that name answer on their standard output. Ends when every live member asked has answered, or when the timeout is over; a terminal is told who did not answer.',
    'With --strict those are named on standard error too, and the exit code tells: 0 when all who were asked answered, 3 when an answer reports failure, 4 when somebody is missing. A name given with -node counts as asked whether it is a live member or not.',
    'An answer reports failure when its first line starts with ERROR, FAIL, FAILED, FAILURE or CRITICAL and a colon, " - " or nothing more, or when it is a JSON object with "ok": false or an "error".',
  ].join('\n\n'),
  builder: {
    format: {
      type: 'string',
      default: 'text',
      value: 'text|json|jsonl',
      offer: ['text', 'json', 'jsonl'],
      describe:
        'Format of the output: json is one object at the end, jsonl one line for each ack and answer as it comes.',
    },
    json: FORMAT_FLAGS.json,
    group: {
      type: 'boolean',
      describe: 'Show equal answers once, at the end, with how many gave them and who.',
    },
    strict: {
      type: 'boolean',
      describe: 'Exit with 3 when an answer reports failure, with 4 when somebody is missing.',
    },
    node: {
      type: 'array',
      value: 'name',
      offer: 'members',
      describe: 'Only ask this node; may be repeated.',
    },
    tag: {
      type: 'array',
      value: 'key=regexp',
      describe: 'Only ask nodes whose tag matches; may be repeated.',
    },
    timeout: {
      type: 'string',
      value: 'duration',
      default: '0s',
      coerce: timeoutOf,
      describe: 'How long to wait, such as 5s. Default: what suits the size of the cluster.',
    },
    'no-ack': { type: 'boolean', describe: 'Nodes do not acknowledge the question.' },
    'relay-factor': {
      type: 'number',
      value: 'n',
      describe: 'Send answers through N other nodes too, for networks that lose packets.',
    },
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const filterTags = readTags(flags.tag);
    const [name, text] = args;
    if (name === undefined) throw usageError('A query name must be specified.');
    if (args.length > 2) {
      throw usageError('Too many command line arguments. Only a name and payload must be specified.');
    }
    const relayFactor = flags['relay-factor'];
    if (relayFactor < 0 || relayFactor > MAX_RELAY_FACTOR) {
      throw failure('Relay factor must be between 0 and 255');
    }
    const payload = text === undefined ? null : bytesOfText(text);
    // Nothing but an acknowledgement answers a ping.
    const acksSuffice = name === PING_QUERY && payload === null;
    const until: QueryUntil = acksSuffice ? 'acks' : 'responses';
    const tally = new QueryTally();
    const report = reportFor(flags, name, tally, context);
    const request = {
      name,
      payload,
      filterNodes: flags.node,
      filterTags,
      requestAck: !flags['no-ack'],
      relayFactor,
      timeoutMs: flags.timeout,
      until,
    };
    return withAgent(context, flags, async (client) => {
      const asked = queryTargets(await explained('Error sending query', client.members()), request);
      const interrupted = context.interrupted();
      const records = await startQuery(client, request, interrupted);
      report.started();
      for await (const record of records) {
        tally.add(record);
        report.record(record);
      }
      if (interrupted.aborted) return EXIT.error;
      const outcome = tally.outcome(asked, acksSuffice);
      report.finished(outcome);
      if (flags.strict || isHumanOutput(flags, context)) reportMissing(outcome, context);
      return flags.strict ? strictExit(outcome, context.out) : EXIT.ok;
    });
  },
});

/** Whether a person reads stderr, and not a program that finds it among the JSON of the same terminal. */
function isHumanOutput({ format, json }: ReportFlags, { screen }: CommandContext): boolean {
  const isText = !json && format === 'text';
  return screen.showsErrors && (isText || !screen.interactive);
}

/** Milliseconds. Go's text for a bad duration does not say what to write, so this one does. */
function timeoutOf(text: string): number {
  try {
    return parseDuration(text);
  } catch {
    const what = `invalid value ${JSON.stringify(text)} for flag -timeout: parse error`;
    throw usageError(`${what}; give a number with its unit, such as 500ms, 5s or 1m30s`);
  }
}

interface ReportFlags {
  readonly format: string;
  readonly json: boolean;
  readonly group: boolean;
  readonly 'no-ack': boolean;
}

function reportFor(
  flags: ReportFlags,
  name: string,
  tally: QueryTally,
  context: CommandContext,
): QueryReport {
  switch (flags.json ? 'json' : flags.format) {
    case 'text':
      return flags.group ? groupReport(name, context) : textReport(name, flags['no-ack'], tally, context);
    case 'json':
      return jsonReport(flags.group, context);
    case 'jsonl':
      if (flags.group) throw failure('-group needs all answers: give -format=json, not jsonl');
      return linesReport(context);
    default:
      throw failure(`Invalid format: ${flags.format}`);
  }
}

/** Further names are only counted. */
const NAMES_SHOWN = 20;

/** Who did not answer, on stderr: data on stdout stays as scripts know it. */
function reportMissing({ missing, acks }: QueryOutcome, { out, screen }: CommandContext): void {
  if (missing.length === 0) return;
  const names = missing
    .slice(0, NAMES_SHOWN)
    .map((name) => nameText(name, screen) + (acks.includes(name) ? ' (only acknowledged)' : ''));
  const more = missing.length > NAMES_SHOWN ? ` and ${missing.length - NAMES_SHOWN} more` : '';
  out.error(`No answer from: ${names.join(', ')}${more}`);
}

/** A reported failure is certain and a missing answer is not, so a failure decides the exit code. */
function strictExit({ failed, missing, nobodyAsked }: QueryOutcome, out: Output): number {
  if (failed.length > 0) {
    out.error(`Failure reported by: ${failed.join(', ')}`);
    return EXIT.failureReported;
  }
  if (nobodyAsked) out.error('Nobody was asked: no live member passes the filters.');
  return missing.length > 0 || nobodyAsked ? EXIT.answerMissing : EXIT.ok;
}
