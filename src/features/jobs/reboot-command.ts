import type { JobSpec } from './config.ts';

export const UNDECLARED_REBOOT =
  'the command reboots the host, but the job lacks "reboot": true. A run does not wait for the host to return, so all targets can be down at once, even with -batch. Add that key to the job';

/** Matches a comment, a word or a separator. */
const TOKEN = /#.*|(?:'[^']*'|"[^"]*"|[^\s;&|()])+|[;&|()\n]/g;
const SEPARATOR = /^[#;&|(){\n]/;
/** The words that may precede a program: keywords, wrappers, options, durations and variables. */
const PREFIX =
  /^(?:if|then|else|do|exec|sudo|doas|env|nohup|setsid|timeout|systemd-run|(?:ba|da)?sh|[-\d].*|\w+=.*)$/;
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
