import { readFileSync } from 'node:fs';
import { textOfBytes } from '../base/bytes.ts';
import { hideSecrets, nameProcess } from '../system/process-name.ts';
import type { CommandContext } from './command.ts';
import { connectToAgent } from './connect.ts';
import { programName } from './main.ts';
import { streamOutput } from './output.ts';
import { processScreen } from './screen.ts';

/**
 * The context of the real process: its streams, environment, signals and user. Also names the process as it was called, and
 * hides its secrets.
 */
export function processContext(): CommandContext {
  const caller = { env: process.env, uid: process.getuid?.() ?? -1 };
  const program = programName(process.argv[1]);
  nameProcess(program);
  hideSecrets();
  const context: CommandContext = {
    program,
    env: process.env,
    out: streamOutput(process.stdout, process.stderr),
    screen: processScreen(process.env),
    connect: (flags) => connectToAgent(flags['rpc-addr'], flags['rpc-auth'], caller),
    complete: async (shell, args) => {
      const { answerShell } = await import('./commands/completion/complete.ts');
      return answerShell(shell, args, context);
    },
    interrupted: () => {
      const controller = new AbortController();
      const abort = (): void => controller.abort();
      // Once: a second signal ends the process even if this one cannot.
      process.once('SIGINT', abort);
      process.once('SIGTERM', abort);
      return controller.signal;
    },
  };
  return context;
}

/**
 * The words after the program's name, with every byte as it was given. Node.js decodes arguments as UTF-8 and loses other
 * bytes, such as those of a payload in Latin-1. The kernel still has them until the process changes its name.
 */
export function rawArgs(
  args: readonly string[] = process.argv.slice(2),
  readCommandLine = (): Uint8Array => readFileSync('/proc/self/cmdline'),
): readonly string[] {
  if (!args.some((word) => word.includes('\ufffd'))) return args;
  try {
    return textOfBytes(readCommandLine())
      .split('\0')
      .slice(-1 - args.length, -1);
  } catch {
    return args;
  }
}
