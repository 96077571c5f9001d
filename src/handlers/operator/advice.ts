// The commands that messages about handlers suggest.

import type { HealthProblem } from '../../api/health.ts';
import { shellWord } from '../../base/text.ts';

export function handlerCommand(action: string, name: string, flags = ''): string {
  const word = shellWord(name) === name ? name : `"${name}"`;
  return `'reeve handlers ${action} ${word}${flags}'`;
}

export type Finding = Pick<HealthProblem, 'text' | 'next' | 'remote'>;

/** The advice for other hosts: the action that shows the cause, the rerun of a lost event, and the steps that need a login. */
export function remoteAdvice(
  action: 'log' | 'lost',
  name: string,
  local: string,
  lost?: string,
): Pick<Finding, 'remote'> {
  const command = (verb: string): string => `reeve handlers ${verb} ${shellWord(name)}`;
  const fix = action === 'log' ? 'fix the cause and ' : '';
  const rerun =
    lost === undefined
      ? []
      : [`if the event is still needed, ${fix}run: ${command('rerun')} -lost=${shellWord(lost)}`];
  return { remote: { steps: [`see: ${command(action)}`, ...rerun], local } };
}

/** Advice that starts with a look at the handler's runs or lost events. */
export function seeAdvice(action: 'log' | 'lost', name: string, rest = ''): Omit<Finding, 'text'> {
  const see = `see ${handlerCommand(action, name)}`;
  return { next: rest === '' ? see : `${see}; ${rest}`, ...remoteAdvice(action, name, rest) };
}

/** Any member can choose an event's name, so the command must be safe to paste into a shell. */
export function dismissStep(event: string): string {
  const line = `reeve handlers dismiss ${event.startsWith('-') ? '-- ' : ''}${shellWord(event)}`;
  return `to end this warning, run ${line.includes("'") ? `this command: ${line}` : `'${line}'`}`;
}
