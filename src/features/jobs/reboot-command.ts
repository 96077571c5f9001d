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

/** True if the job's command line reboots this host without the key `reboot`. Script files are not read. */
export function hasUndeclaredReboot({ command = [], reboot }: Pick<JobSpec, 'command' | 'reboot'>): boolean {
  return !reboot && reboots(command);
}

function reboots(words: readonly string[]): boolean {
  for (const [index, word] of words.entries()) {
    if (SHELL_OPTION.test(word)) return commandsOf(words[index + 1] ?? '').some(reboots);
    const program = word.slice(word.lastIndexOf('/') + 1);
    if (!PREFIX.test(word) && !PREFIX.test(program)) return isReboot(program, words.slice(index + 1));
  }
  return false;
}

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
