import { firstCommand } from './first-command.ts';

/** Captures `/opt/notify.sh` in `/opt/notify.sh --all`, but nothing in `TOKEN=abc notify.sh` or `https://host/path`. */
const LEADING_PATH = /^\s*([\p{L}\w./~+-]+)(?=[\s;]|$)/u;

/** Returns a shell command in the form for a log: only its program, because its arguments and variables may be secrets. */
export function shownCommand(line: string): string {
  return isBarePath(line) ? line : `${programOf(line)} ...`.trimStart();
}

/** Returns the program of a shell command, or an empty string if the command does not start with a plain path. */
export function programOf(line: string): string {
  const [afterVariables = ''] = firstCommand(['sh', '-c', line]);
  return LEADING_PATH.exec(line)?.[1] ?? (isBarePath(afterVariables) ? afterVariables : '');
}

export function isBarePath(line: string): boolean {
  return line.trim() === (LEADING_PATH.exec(line)?.[1] ?? '');
}
