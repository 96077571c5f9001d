// The commands that messages about handlers suggest.

import { shellWord } from '../../base/text.ts';

export function handlerCommand(action: string, name: string, flags = ''): string {
  const word = shellWord(name) === name ? name : `"${name}"`;
  return `'reeve handlers ${action} ${word}${flags}'`;
}

/** Any member can choose an event's name, so the command must be safe to paste into a shell. */
export function dismissStep(event: string): string {
  const line = `reeve handlers dismiss ${event.startsWith('-') ? '-- ' : ''}${shellWord(event)}`;
  return `to end this warning, run ${line.includes("'") ? `this command: ${line}` : `'${line}'`}`;
}
