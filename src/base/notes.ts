// The notes of a configuration check, a reload or a recipe. They become text only where they are printed or sent.

import { type Message, warningLine } from './message.ts';

export interface Warning {
  /** Identifies the kind of warning for the code that selects among them. It is not shown. */
  readonly code: string;
  readonly parts: Message;
}

/** A string is a remark, which is printed as it is. */
export type Note = Warning | string;

export function warning(code: string, ...parts: Message): Warning {
  return { code, parts };
}

/** If `code` is given, the warning must have that code. */
export function isWarning(note: Note, code?: string): note is Warning {
  return typeof note !== 'string' && (code === undefined || note.code === code);
}

export function noteParts(note: Note): Message {
  return typeof note === 'string' ? [note] : note.parts;
}

/** Returns the note as one line, for a log, JSON or the RPC port. */
export function noteText(note: Note): string {
  return typeof note === 'string' ? note : warningLine(...note.parts);
}
