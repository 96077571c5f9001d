import { firstCommand } from './first-command.ts';

/** Captures `/opt/notify.sh` in `/opt/notify.sh --all`, but nothing in `TOKEN=abc notify.sh` or `https://host/path`. */
const LEADING_PATH = /^\s*([\p{L}\w./~+-]+)(?=[\s;]|$)/u;

/** Returns a shell command in the form for a log: only its program, because its arguments and variables may be secrets. */
export function shownCommand(line: string): string {
  if (isBarePath(line)) return line;
  const [afterVariables = ''] = firstCommand(['sh', '-c', line]);
  const program = LEADING_PATH.exec(line)?.[1] ?? (isBarePath(afterVariables) ? afterVariables : '');
  return `${program} ...`.trimStart();
}

export function isBarePath(line: string): boolean {
  return line.trim() === (LEADING_PATH.exec(line)?.[1] ?? '');
}
