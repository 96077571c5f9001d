import type { HealthProblem, HealthRecord } from '../../api/health.ts';
import { messageOf } from '../../base/errors.ts';
import { defineCommand, EXIT, explained, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { goJson, type Json } from '../format.ts';
import { type Palette, palette } from '../style.ts';

/** The exit codes of monitoring plugins. */
const EXITS = { ok: EXIT.ok, warning: 1, critical: 2 } as const satisfies Record<
  HealthRecord['status'],
  number
>;

const PAINTS = { ok: 'green', warning: 'yellow', critical: 'red' } as const satisfies Record<
  HealthRecord['status'],
  keyof Palette
>;

/** `health`: for people, monitoring plugins and container probes. */
export const command = defineCommand({
  command: 'health',
  examples: [
    ['', 'What is wrong with this agent, and what to do'],
    ['-live', 'For a container: exit 0 unless only a restart helps'],
    ['-ready', 'For a container: exit 0 while others can rely on the node'],
  ],
  describe: [
    'Says how the agent is. The first line is for monitoring systems. Exit 0: well, 1: a warning, 2: critical, or no agent answers.',
    'With -live or -ready only that counts, and warnings do not: exit 0 or 2.',
  ].join('\n\n'),
  builder: {
    live: { type: 'boolean', describe: 'Only whether the agent works.' },
    ready: { type: 'boolean', describe: 'Only whether the node is a member that others can rely on.' },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    const { out, screen } = context;
    try {
      return await withAgent(context, flags, async (client) => {
        const health = await explained('Error asking the agent', client.call('health'));
        const status = statusAsked(health, flags);
        if (format === 'json') out.line(goJson(health as unknown as Json));
        else out.line(healthText({ ...health, status }, palette(screen.colours)));
        return EXITS[status];
      });
    } catch (error) {
      // Monitoring systems read standard output, and take exit code 1 for a warning.
      if (format === 'json') out.error(messageOf(error));
      else out.line(`CRITICAL: ${messageOf(error)}`);
      return EXITS.critical;
    }
  },
});

/** With `-live` or `-ready` nothing else counts. */
function statusAsked(
  health: HealthRecord,
  asked: { readonly live: boolean; readonly ready: boolean },
): HealthRecord['status'] {
  if (!asked.live && !asked.ready) return health.status;
  return (health.live || !asked.live) && (health.ready || !asked.ready) ? 'ok' : 'critical';
}

/** The worst problem on the first line; all of them below, each with its next step. */
function healthText({ node, status, ready, problems }: HealthRecord, paint: Palette): string {
  const head = paint[PAINTS[status]](status.toUpperCase());
  const [worst] = [...problems].sort((a, b) => rank(a) - rank(b));
  if (worst === undefined) return `${head}: ${node} is a healthy member`;
  const more = problems.length === 1 ? '' : ` (and ${problems.length - 1} more)`;
  const first = status === 'ok' ? `${node} is ${ready ? 'ready' : 'live'}` : `${worst.text}${more}`;
  const lines = problems.flatMap(({ text, next }) => [`- ${text}`, `  ${paint.dim(next)}`]);
  return [`${head}: ${first}`, '', ...lines].join('\n');
}

function rank({ severity }: HealthProblem): number {
  return severity === 'critical' ? 0 : 1;
}
