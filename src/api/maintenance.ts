import * as s from './schema.ts';

/** Maintenance of a node as operators ask for it and see it; `reeve maint -json` prints the record. */

/** A query by which one member asks another to begin or end its maintenance; a `MaintRequest` as JSON. */
export const MAINT_QUERY = 'reeve:maint';

/** A new field must be `optional` if members that run an older release are to keep asking for maintenance. */
export const MAINT_REQUEST = s.request({
  on: s.flag,
  /** Empty for none. */
  reason: s.text,
  /** Who asks: a name for people, not proved. */
  by: s.text,
  /** Ends by itself after this time; 0 for never. */
  forMs: s.duration,
});
export type MaintRequest = s.Infer<typeof MAINT_REQUEST>;

export const MAINT_RECORD = s.object({
  node: s.text,
  on: s.flag,
  reason: s.optional(s.text),
  by: s.optional(s.text),
  since: s.optional(s.time),
  /** When it ends by itself. */
  until: s.optional(s.time),
  /** What else an operator should know, in sentences. */
  notes: s.texts,
});
export type MaintRecord = s.Infer<typeof MAINT_RECORD>;

/** The answer to a `MAINT_QUERY`. */
export type MaintAnswer = { readonly record: MaintRecord } | { readonly error: string };

/** What is kept of a reason, or of a name. */
const MAX_TEXT_CHARS = 200;

/** One line without control characters, in whole characters: it goes into files, packets and onto screens. */
export function sanitizeReason(text: string): string {
  return text
    .replace(/[\p{C}\p{Z}]+/gu, ' ')
    .trim()
    .slice(0, MAX_TEXT_CHARS)
    .replace(/\p{Cs}$/u, '');
}
