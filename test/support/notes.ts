import { type Note, noteText } from '../../src/base/notes.ts';

/** Returns the result with its notes as they are printed. */
export function withNoteTexts<T extends { readonly notes: readonly Note[] } | undefined>(result: T) {
  return result && { ...result, notes: result.notes.map(noteText) };
}
