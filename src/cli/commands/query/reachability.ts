import { plainQuery, type QueryParams } from '../../../base/requests.ts';
import { PING_QUERY } from '../../../servers/rpc/protocol.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  withAgent,
} from '../../command.ts';
import { FORMAT_FLAGS, type OutputFormat, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import type { Output } from '../../output.ts';
import { nameText } from '../../style.ts';
import { startQuery } from './outcome.ts';

const DUPLICATES = `Duplicate responses means there is a misconfiguration. Verify that
node names are unique.`;
const TOO_MANY =
  'This could mean Serf is detecting false-failures due to a misconfiguration or network issue.';
const TOO_FEW =
  'This could mean Serf gossip packets are being lost due to a misconfiguration or network issue.';
const TIPS = `
Troubleshooting tips:
* Check that each member's bind address is reachable from all other members.
* If an advertise address is set, check that it routes to the bind address.
* Check that there is no network address translation (NAT) between members.
* Check that firewalls allow UDP and TCP on the gossip port, in both directions.
* Check switches and routers for faults and dropped packets.`;

/** `reachability` (agent.md 15.8): an internal query that every live member must acknowledge. */
export const command = defineCommand({
  command: 'reachability',
  examples: [
    ['', 'Test that every live member answers'],
    ['-verbose', 'Also show each ack and the timings'],
    ['--json', 'Print the result as JSON'],
  ],
  describe:
    'Tests network connectivity: sends a ping query to every member and lists the members that do not acknowledge the query.',
  stray: 'ignored',
  builder: {
    verbose: { type: 'boolean', describe: 'Show each ack and the timings.' },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: (flags, context) => {
    const format = outputFormat(flags);
    return withAgent(context, flags, (client) => test(client, { verbose: flags.verbose, format }, context));
  },
});

interface Options {
  readonly verbose: boolean;
  readonly format: OutputFormat;
}

const PING: QueryParams = { ...plainQuery(PING_QUERY, null), requestAck: true, until: 'acks' };

/** Times are in milliseconds since the query was sent. */
interface Result {
  readonly members: number;
  readonly live: ReadonlySet<string>;
  /** Members that acknowledged, in order, including duplicates. */
  readonly acks: readonly string[];
  readonly acked: ReadonlySet<string>;
  /** Members that acknowledged more than once. */
  readonly duplicates: ReadonlySet<string>;
  readonly lastMs: number;
  readonly totalMs: number;
}

async function test(client: AgentClient, options: Options, context: CommandContext): Promise<number> {
  const out: Pick<Output, 'line'> = options.format === 'json' ? { line: () => undefined } : context.out;
  const interrupted = context.interrupted();
  const members = await explained('Error getting members', client.members());
  const live = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name));
  out.line(`Total members: ${members.length}, live members: ${live.size}`);
  const records = await startQuery(client, PING, interrupted);
  out.line('Starting reachability test...');
  const startedAt = performance.now();
  let lastMs = 0;
  const acks: string[] = [];
  const acked = new Set<string>();
  const duplicates = new Set<string>();
  for await (const record of records) {
    if (record.type !== 'ack') continue;
    const from = nameText(record.from, context.screen);
    if (options.verbose) out.line(`\tAck from '${from}'`);
    lastMs = performance.now() - startedAt;
    if (acked.has(record.from)) {
      out.line(`Duplicate response from '${from}'`);
      duplicates.add(record.from);
    }
    acked.add(record.from);
    acks.push(record.from);
  }
  if (interrupted.aborted) {
    context.out.error('Test interrupted');
    return EXIT.error;
  }
  const totalMs = performance.now() - startedAt;
  const result = { members: members.length, live, acks, acked, duplicates, lastMs, totalMs };
  if (options.format === 'json') context.out.line(goJson(resultJson(result)));
  else report(result, options.verbose, context);
  return isGood(result) ? EXIT.ok : EXIT.error;
}

function isGood({ acks, live, duplicates }: Result): boolean {
  return acks.length === live.size && duplicates.size === 0;
}

function missing({ live, acked }: Result): string[] {
  return [...live].filter((name) => !acked.has(name));
}

function unexpected({ live, acked }: Result): string[] {
  return [...acked].filter((name) => !live.has(name));
}

function resultJson(result: Result): Json {
  return {
    ok: isGood(result),
    members: result.members,
    live: result.live.size,
    acks: result.acks,
    missing: missing(result),
    unexpected: unexpected(result),
    duplicates: [...result.duplicates],
    last_ack_ms: Math.round(result.lastMs),
    total_ms: Math.round(result.totalMs),
  };
}

function report(result: Result, verbose: boolean, { out, screen }: CommandContext): void {
  const { acks, live, duplicates, lastMs, totalMs } = result;
  const seconds = (ms: number): string => (ms / 1000).toFixed(2);
  if (verbose) {
    out.line(`Query time: ${seconds(totalMs)} sec, time to last response: ${seconds(lastMs)} sec`);
  }
  if (duplicates.size > 0) out.line(DUPLICATES);
  if (acks.length === live.size) {
    out.line('Successfully contacted all live nodes');
    return;
  }
  const more = acks.length > live.size;
  out.line(
    more
      ? 'Received more acks than live nodes! Acks from non-live nodes:'
      : 'Received less acks than live nodes! Missing acks from:',
  );
  for (const name of more ? unexpected(result) : missing(result)) out.line(`\t${nameText(name, screen)}`);
  out.line(more ? TOO_MANY : TOO_FEW);
  out.line(TIPS);
}
