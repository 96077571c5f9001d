import type { HealthProblem, HealthRecord } from '../../api/health.ts';
import { messageOf } from '../../base/errors.ts';
import { defineCommand, EXIT, explained, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { goJson, type Json } from '../format.ts';
import { type Palette, palette, printable } from '../style.ts';

/** Exit codes by health status, following the convention of monitoring plugins such as those of Nagios. */
const EXITS = { ok: EXIT.ok, warning: 1, critical: 2 } as const satisfies Record<
  HealthRecord['status'],
  number
>;

const PAINTS = { ok: 'green', warning: 'yellow', critical: 'red' } as const satisfies Record<
  HealthRecord['status'],
  keyof Palette
>;

export const command = defineCommand({
  command: 'health',
  examples: [
    ['', 'Show problems with this agent and how to fix them'],
    ['-live', 'Liveness probe: exit 0 unless the agent needs a restart'],
    ['-ready', 'Readiness probe: exit 0 while other members can rely on this node'],
  ],
  describe: [
    "Reports the agent's health. The first line is a summary for monitoring systems. Exit codes: 0 healthy, 1 warning, 2 critical or agent unreachable.",
    'With -live or -ready, the command checks only liveness or readiness, and ignores warnings. The exit code is then 0 or 2.',
  ].join('\n\n'),
  builder: {
    live: { type: 'boolean', describe: 'Check only liveness: whether the agent is working.' },
    ready: {
      type: 'boolean',
      describe: 'Check only readiness: whether other members can rely on this node.',
    },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    const { out, screen } = context;
    try {
      return await withAgent(context, flags, async (client) => {
        const health = await explained('Error querying agent', client.call('health'));
        const status = statusAsked(health, flags);
        if (format === 'json') out.line(goJson(health as unknown as Json));
        else out.line(healthText({ ...health, status }, palette(screen.colours)));
        return EXITS[status];
      });
    } catch (error) {
      // Use the exit code that means "critical", because monitoring systems treat exit code 1 as only a warning. In
      // text format, print the error on stdout, because monitoring systems read stdout.
      if (format === 'json') out.error(messageOf(error));
      else out.line(`CRITICAL: ${messageOf(error)}`);
      return EXITS.critical;
    }
  },
});

/** Returns the health status to report. With `-live` or `-ready`, the status depends only on liveness or readiness. */
function statusAsked(
  health: HealthRecord,
  asked: { readonly live: boolean; readonly ready: boolean },
): HealthRecord['status'] {
  if (!asked.live && !asked.ready) return health.status;
  return (health.live || !asked.live) && (health.ready || !asked.ready) ? 'ok' : 'critical';
}

/** Formats the health report: the worst problem on the first line, then every problem with its suggested fix. */
function healthText({ node, status, ready, problems }: HealthRecord, paint: Palette): string {
  const head = paint[PAINTS[status]](status.toUpperCase());
  const [worst] = [...problems].sort((a, b) => rank(a) - rank(b));
  if (worst === undefined) return `${head}: ${printable(node)} is a healthy member`;
  const more = problems.length === 1 ? '' : ` (and ${problems.length - 1} more)`;
  const first = status === 'ok' ? `${node} is ${ready ? 'ready' : 'live'}` : `${worst.text}${more}`;
  const lines = problems.flatMap(({ text, next }) => [
    `- ${printable(text)}`,
    `  ${paint.dim(printable(next))}`,
  ]);
  return [`${head}: ${printable(first)}`, '', ...lines].join('\n');
}

function rank({ severity }: HealthProblem): number {
  return severity === 'critical' ? 0 : 1;
}
