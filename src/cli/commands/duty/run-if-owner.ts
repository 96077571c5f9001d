import { constants } from 'node:os';
import { parseDuration } from '../../../base/duration.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { signalChild } from '../../../system/programs/groups.ts';
import { exitOf } from '../../../system/programs/run-program.ts';
import { spawnProgram } from '../../../system/programs/spawn.ts';
import { sleep } from '../../../system/timers.ts';
import { type CommandContext, defineCommand, EXIT, usageError, withAgent } from '../../command.ts';
import { type FlagValues, RPC_FLAGS } from '../../flags.ts';
import { POLL_INTERVAL_MS } from './ask.ts';
import { OwnerWait } from './await-owner.ts';

/** Shell convention: a process killed by signal N has exit code 128 + N. */
const SIGNALLED = 128;
const NOT_STARTED = 127;
const FORWARDED_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const;
/**
 * How long to keep trying to connect to an unreachable agent. The agent may be restarting, and it keeps its duties
 * during a restart.
 */
const MAX_RECONNECT_MS = 3_000;

/**
 * `run-if-owner`: runs a command only if this member owns a duty. `run-if-owner` is intended for cron jobs
 * that are installed on every member but should run on only one member.
 */
export const command = defineCommand({
  command: 'run-if-owner <duty> -- <command..>',
  offers: ['duties', []],
  examples: [
    ['nightly -- /usr/local/bin/report --all', 'Use in the crontab of every candidate host'],
    ['-else=3 nightly -- ./report', 'Exit 3 if another member owns the duty'],
    ['-wait=2m nightly -- ./report', 'Wait up to two minutes for the duty to have an owner'],
  ],
  describe: [
    'Runs a command if this node owns a duty, and does nothing otherwise. REEVE_DUTY and REEVE_DUTY_EPOCH are set in the environment of the command.',
    'If a failover is in progress, run-if-owner waits until the duty has a new owner. If this node becomes the owner, the command runs. run-if-owner forwards SIGHUP, SIGINT, SIGQUIT and SIGTERM to the command.',
    "Exits with the command's exit code, or 128 plus the number of the signal that killed the command. If another member owns the duty, run-if-owner prints nothing and exits with the -else code (default 0). Exits 75 with a message if the duty has no owner or the agent is unreachable. Also exits 75 if the previous owner stopped answering. In that case, the previous owner may already have run the command. Exits 127 if the command cannot be started.",
  ].join('\n\n'),
  builder: {
    else: {
      type: 'number',
      range: [0, 255],
      value: 'code',
      default: EXIT.ok,
      describe: 'Exit code to use if another member owns the duty.',
    },
    wait: {
      type: 'string',
      value: 'duration',
      default: 'auto',
      coerce: waitOf,
      describe:
        'How long to wait for the duty to have an owner, such as 30s or 0. Default: auto (as long as a normal failover of this duty takes).',
    },
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, dashes, ...argv] = args;
    if (name === undefined || dashes !== '--' || argv.length === 0)
      throw usageError('give a duty name and a command: run-if-owner DUTY -- COMMAND');
    let epoch: number | undefined;
    try {
      epoch = await awaitOwner(new OwnerWait(name, flags.wait), context, flags);
    } catch (error) {
      context.out.error(
        `Cannot determine the owner of '${name}', so the command was not run: ${messageOf(error)}`,
      );
      return EXIT.noOwnerKnown;
    }
    return epoch === undefined ? flags.else : await execute(argv, { name, epoch }, context);
  },
});

/** Parses the value of `-wait`. Returns undefined for `auto`. */
function waitOf(text: string): number | undefined {
  if (text === 'auto') return undefined;
  const invalid = usageError(
    `invalid value ${JSON.stringify(text)} for flag -wait: give a duration such as 30s, or 0`,
  );
  if (text.startsWith('-')) throw invalid;
  try {
    return parseDuration(text);
  } catch {
    throw invalid;
  }
}

/** Waits until the duty has an owner. Reconnects if the agent is briefly unreachable. */
async function awaitOwner(
  wait: OwnerWait,
  context: CommandContext,
  flags: FlagValues<typeof RPC_FLAGS>,
): Promise<number | undefined> {
  for (;;) {
    try {
      return await withAgent(context, flags, (client) => wait.run(client));
    } catch (error) {
      const isVerdict = error instanceof CodedError && error.code === 'ERR_DUTY';
      if (isVerdict || wait.isOver || performance.now() - wait.answeredAt >= MAX_RECONNECT_MS) throw error;
      await sleep(POLL_INTERVAL_MS);
    }
  }
}

async function execute(
  argv: readonly string[],
  { name, epoch }: { readonly name: string; readonly epoch: number },
  { env, out }: CommandContext,
): Promise<number> {
  const [program = '', ...args] = argv;
  // Install the signal handlers first. Otherwise a signal could kill this process and leave the command running.
  const forward = (signal: NodeJS.Signals): void => void signalChild(child, signal);
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  const child = spawnProgram(program, args, {
    stdio: 'inherit',
    env: { ...env, REEVE_DUTY: name, REEVE_DUTY_EPOCH: String(epoch) },
  });
  const exit = await exitOf(child, (error) => `cannot start '${program}': ${messageOf(error)}`);
  for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
  if (exit.type === 'code') return exit.code;
  if (exit.type === 'signal') return SIGNALLED + constants.signals[exit.signal];
  out.error(exit.message);
  return NOT_STARTED;
}
