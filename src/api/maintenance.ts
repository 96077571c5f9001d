/** Maintenance of a node as operators ask for it and see it; `reeve maint -json` prints the record. */

/** A query by which one member asks another to begin or end its maintenance; a `MaintRequest` as JSON. */
export const MAINT_QUERY = 'reeve:maint';

export interface MaintRequest {
  readonly on: boolean;
  /** Empty for none. */
  readonly reason: string;
  /** Who asks: a name for people, not proved. */
  readonly by: string;
  /** Ends by itself after this time; 0 for never. */
  readonly forMs: number;
}

export interface MaintRecord {
  readonly node: string;
  readonly on: boolean;
  readonly reason?: string;
  readonly by?: string;
  /** ISO 8601. */
  readonly since?: string;
  /** When it ends by itself. */
  readonly until?: string;
  /** What else an operator should know, in sentences. */
  readonly notes: readonly string[];
}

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
