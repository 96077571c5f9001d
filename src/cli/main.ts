import { basename } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { mentions, parseFlags, splitLine, yargsArgs } from './argv.ts';
import { type Command, type CommandContext, EXIT, usageError } from './command.ts';
import { loadCommand, nameOf } from './commands/index.ts';
import type { Output } from './output.ts';

/** The program: finds the command, reads its flags, runs it, and says what went wrong. */

const HELP_ARGS = ['-h', '-help', '--help'];
const VERSION_ARGS = ['-v', '--version'];

/** Names this program is installed under. Called by any other, as in a test, it uses the first. */
const PROGRAM_NAMES = ['reeve', 'agent', 'serf'];

/** The name to show for the path this program was started by; a file with an ending is no name that somebody gave it. */
export function programName(path: string | undefined): string {
  const name = basename(path ?? '');
  return PROGRAM_NAMES.includes(name) ? name : (PROGRAM_NAMES[0] as string);
}

/** Runs the command line `argv` (without interpreter and program); returns the exit code and never throws. */
export async function main(argv: readonly string[], context: CommandContext): Promise<number> {
  const { out } = context;
  let code: number;
  try {
    code = await dispatch(argv, context);
  } catch (error) {
    out.error(error instanceof CodedError ? error.message : unexpected(error));
    code = EXIT.error;
  }
  await out.flush();
  if (out.writeError === undefined) return code;
  out.error(`Cannot write the output, it is not complete: ${messageOf(out.writeError)}`);
  await out.flush();
  return code === EXIT.ok ? EXIT.error : code;
}

async function dispatch(argv: readonly string[], context: CommandContext): Promise<number> {
  const asked = argv[0] === 'help' ? [...argv.slice(1), '--help'] : argv;
  const args = mentions(argv, VERSION_ARGS) ? ['version'] : asked;
  const name = nameOf(args);
  const rest = name === '' ? args : args.slice(name.split(' ').length);
  const command = await loadCommand(name);
  if (command !== undefined) return runCommand(name, command, rest, context);
  const { helpText, unknownCommand } = await import('./program.ts');
  const [next = '-'] = rest;
  if (HELP_ARGS.includes(next)) {
    context.out.line(helpText(name, context));
    return EXIT.ok;
  }
  context.out.error(next.startsWith('-') ? helpText(name, context) : unknownCommand(name, next, context));
  return EXIT.noCommand;
}

async function runCommand(
  name: string,
  command: Command,
  args: readonly string[],
  context: CommandContext,
): Promise<number> {
  const { out } = context;
  const { builder, flagsAnywhere = false } = command;
  const showHelp = async (): Promise<void> => {
    const { helpText } = await import('./program.ts');
    out.line(helpText(name, context, command));
  };
  if (mentions(args, HELP_ARGS)) {
    await showHelp();
    return EXIT.ok;
  }
  try {
    const line = splitLine(args, builder, flagsAnywhere);
    const ready = yargsArgs(line, builder);
    const values = parseFlags(ready, builder);
    if (values === undefined) {
      const { usageErrorIn } = await import('./program.ts');
      throw usageError(usageErrorIn(name, context, command, ready));
    }
    refuseStray(name, command, line.args, context);
    return await runLikeCalled(name, command.handler, [values, context, line.given]);
  } catch (error) {
    if (!(error instanceof CodedError) || error.code !== 'ERR_USAGE') throw error;
    out.error(error.message);
    // A person would have to scroll back for the message; a script gets what Serf prints.
    if (context.screen.interactive)
      out.error(`Run '${context.program} ${name} --help' for examples and options.`);
    else await showHelp();
    return EXIT.error;
  }
}

/** Commands of Serf whose output scripts read. The others change something, and may have to warn. */
const READ_BY_SCRIPTS = ['info', 'members', 'monitor', 'query', 'reachability', 'rtt'];

type Handler = Command['handler'];

/**
 * Runs a command. One that scripts read prints, when it is called `serf`, what Serf prints and no more, on a terminal too: a
 * script that reaches a host by `docker exec -t`, `ssh -t` or `vagrant ssh -c` reads what a terminal is shown, and many read
 * stderr together with stdout. So notes on stderr come only with a failure. A list that is watched is for people for certain.
 */
async function runLikeCalled(
  name: string,
  handler: Handler,
  [flags, context, given]: Parameters<Handler>,
): Promise<number> {
  const isForPeople = flags['watch'] === true;
  if (context.program !== 'serf' || !READ_BY_SCRIPTS.includes(name) || isForPeople) {
    return handler(flags, context, given);
  }
  const notes: string[] = [];
  const out: Output = Object.create(context.out, {
    error: { value: (text: string): unknown => notes.push(text) },
  });
  const screen = { ...context.screen, interactive: false, showsErrors: false, colours: false };
  let code: number = EXIT.error;
  try {
    code = await handler(flags, { ...context, out, screen }, given);
  } finally {
    if (code !== EXIT.ok) for (const text of notes) context.out.error(text);
  }
  return code;
}

/** Refuses arguments for a command that takes none: whoever gives some expects them to do something. */
function refuseStray(
  name: string,
  { command, stray }: Command,
  args: readonly string[],
  { out, program, screen }: CommandContext,
): void {
  if (args.length === 0 || /[<[]/.test(command) || name === 'run') return;
  const what = `'${name}' takes no arguments`;
  if (stray !== 'ignored') {
    const instead = stray?.(args, program);
    throw usageError(
      `${what}, and ${args.length > 1 ? 'some were' : 'one was'} given: ${args.join(' ')}${instead === undefined ? '' : `; ${instead}`}`,
    );
  }
  if (screen.showsErrors) out.error(`${what}: ignored ${args.join(' ')}`);
}

/** A bug in this program, on one line: what happened, and where in the code. */
function unexpected(error: unknown): string {
  const what = error instanceof Error ? `${error.name}: ${error.message}` : messageOf(error);
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  const place = /\n\s+at ([^\n]+)/.exec(stack)?.[1];
  return `Internal error, please report it: ${what.replaceAll('\n', ' ')}${place === undefined ? '' : ` (at ${place})`}`;
}
