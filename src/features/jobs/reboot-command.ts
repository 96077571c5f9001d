import { anyOf } from '../../base/regexp.ts';
import type { JobSpec } from './config.ts';

export const UNDECLARED_REBOOT =
  'the command reboots the host, but the job lacks "reboot": true. A run does not wait for the host to return, so all targets can be down at once, even with -batch. Add that key to the job';

const { raw } = String;

const TOKEN = new RegExp(
  anyOf(
    '#.*', // a comment
    raw`(?:'[^']*'|"[^"]*"|[^\s;&|()])+`, // a word, such as --message="back soon"
    raw`[;&|()\n]`, // a separator
  ),
  'g',
);
const SEPARATOR = /^[#;&|(){\n]/;

const PREFIX_WORD = anyOf(
  'if|then|else|do', // a keyword
  'exec|sudo|doas|env|nohup|setsid|timeout|systemd-run|(?:ba|da)?sh', // a wrapper
  raw`[-\d].*`, // an option or a duration, such as -n or 30s
  raw`\w+=.*`, // a variable, such as LANG=C
);
/** The words that may precede a program. */
const PREFIX = new RegExp(`^(?:${PREFIX_WORD})$`);

const SHELL_OPTION = /^-[a-z]*c$/;

/** An option of systemd-run or systemctl, such as --on-calendar=03:00. */
const TIMER_OPTION = /^--(?:on-active|on-calendar|when)\b/;
/** A later time for shutdown, such as +5 or 03:00. */
const SHUTDOWN_TIME = /^(?:\+0*[1-9]\d*|\d+:\d+)$/;

type Command = Pick<JobSpec, 'command' | 'reboot'>;

/** True if the job's command line reboots this host without the key `reboot`. Script files are not read. */
export function hasUndeclaredReboot(job: Command): boolean {
  return undeclaredReboots(job).length > 0;
}

/** Like `hasUndeclaredReboot`, but false if the command only schedules the reboot, as `shutdown -r +60` does. */
export function rebootsAtOnce(job: Command): boolean {
  return undeclaredReboots(job).some((words) => !isScheduled(words));
}

function undeclaredReboots({ command = [], reboot }: Command): (readonly string[])[] {
  return reboot ? [] : rebootsIn(command);
}

/** Returns the words of each command that reboots, with its wrappers. */
function rebootsIn(words: readonly string[]): (readonly string[])[] {
  for (const [index, word] of words.entries()) {
    if (SHELL_OPTION.test(word)) {
      const inner = commandsOf(words[index + 1] ?? '').flatMap(rebootsIn);
      return inner.map((command) => [...words.slice(0, index), ...command]);
    }
    const program = programOf(word);
    if (!PREFIX.test(word) && !PREFIX.test(program))
      return isReboot(program, words.slice(index + 1)) ? [words] : [];
  }
  return [];
}

function isScheduled(words: readonly string[]): boolean {
  if (words.some((word) => TIMER_OPTION.test(word))) return true;
  const isShutdown = words.some((word) => programOf(word) === 'shutdown');
  return isShutdown && words.some((word) => SHUTDOWN_TIME.test(word));
}

const programOf = (word: string): string => word.slice(word.lastIndexOf('/') + 1);

function isReboot(program: string, args: readonly string[]): boolean {
  const verb = args.find((word) => !word.startsWith('-'));
  if (program === 'systemctl') return verb === 'reboot' || verb === 'kexec';
  if (program === 'shutdown') return args.some((word) => /^(?:-[a-z]?r[a-z]?|--reboot)$/.test(word));
  return program === 'reboot' || (/^(?:tel)?init$/.test(program) && verb === '6');
}

/** Splits a shell line into simple commands, and each of them into words. */
function commandsOf(line: string): string[][] {
  const commands: string[][] = [[]];
  for (const [token] of line.matchAll(TOKEN)) {
    if (SEPARATOR.test(token)) commands.push([]);
    else commands.at(-1)?.push(token.replace(/^(['"])(.*)\1$/s, '$2'));
  }
  return commands;
}
