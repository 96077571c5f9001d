import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { messageOf } from '../../base/errors.ts';
import { signalChild } from '../../system/groups.ts';
import { exitOf } from '../../system/programs.ts';
import { type CommandContext, defineCommand, EXIT, failure, usageError, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';
import { askDuties, unknownDuty } from './duty.ts';

/** As shells have it. */
const SIGNALLED = 128;
const NOT_STARTED = 127;

/** `run-if-owner`: for lines of cron that every member has and one should carry out. */
export const command = defineCommand({
  command: 'run-if-owner <duty> -- <command..>',
  examples: [
    ['nightly -- /usr/local/bin/report --all', 'In the crontab of every host that offers it'],
    ['-else=3 nightly -- ./report', 'Exit 3 where another host does it'],
  ],
  describe: [
    'Runs a command if this node owns a duty, and does nothing otherwise. The command gets REEVE_DUTY and REEVE_DUTY_EPOCH.',
    'Exit code: that of the command, or 128 and the number of the signal that ended it. 0 and no output where another member owns the duty, or the code that -else gives. 75 when nobody can say who owns it: no agent answers, or no member offers it. 127 when the command cannot be started.',
  ].join('\n\n'),
  builder: {
    else: {
      type: 'number',
      range: [0, 255],
      value: 'code',
      default: EXIT.ok,
      describe: 'Exit code where this node does not own the duty.',
    },
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, dashes, ...argv] = args;
    if (name === undefined || dashes !== '--' || argv.length === 0)
      throw usageError("write the name of a duty, '--', and the command");
    let epoch: number | undefined;
    try {
      epoch = await withAgent(context, flags, async (client) => {
        const { duties } = await askDuties(client);
        const duty = duties.find((one) => one.name === name);
        if (duty === undefined) throw failure(unknownDuty(name, duties));
        return duty.here?.phase === 'owning' ? duty.here.epoch : undefined;
      });
    } catch (error) {
      context.out.error(`Nobody can say who owns '${name}', so nothing is run: ${messageOf(error)}`);
      return EXIT.noOwnerKnown;
    }
    return epoch === undefined ? flags.else : await execute(argv, { name, epoch }, context);
  },
});

async function execute(
  argv: readonly string[],
  { name, epoch }: { readonly name: string; readonly epoch: number },
  { env, out, interrupted }: CommandContext,
): Promise<number> {
  const [program = '', ...args] = argv;
  const signal = interrupted();
  const child = spawn(program, args, {
    stdio: 'inherit',
    env: { ...env, REEVE_DUTY: name, REEVE_DUTY_EPOCH: String(epoch) },
  });
  // A signal for this program is meant for the command.
  signal.addEventListener('abort', () => signalChild(child, 'SIGTERM'), { once: true });
  const exit = await exitOf(child, (error) => `cannot start '${program}': ${messageOf(error)}`);
  if (exit.type === 'code') return exit.code;
  if (exit.type === 'signal') return SIGNALLED + constants.signals[exit.signal];
  out.error(exit.message);
  return NOT_STARTED;
}
