// Maintenance requests and records. `reeve maint -json` prints the record.

import * as s from './schema.ts';

/** The query that asks another member to start or end maintenance. The query's payload is a `MaintRequest` as JSON. */
export const MAINT_QUERY = 'reeve:maint';

/** A request to start or end maintenance. New fields must be `optional`, because older releases omit them. */
export const MAINT_REQUEST = s.request({
  on: s.flag,
  /** Empty if no reason was given. */
  reason: s.text,
  /** The requester's name, for display only. The name is not authenticated. */
  by: s.text,
  /** Maintenance mode ends automatically after this duration. The value 0 means that there is no time limit. */
  forMs: s.duration,
});
export type MaintRequest = s.Infer<typeof MAINT_REQUEST>;

export const MAINT_RECORD = s.object({
  node: s.text,
  /** The ID of a service. Absent if the record describes the whole host. */
  service: s.optional(s.text),
  on: s.flag,
  reason: s.optional(s.text),
  by: s.optional(s.text),
  since: s.optional(s.time),
  /** The time when the maintenance ends automatically. */
  until: s.optional(s.time),
  /** Additional messages for the operator. */
  notes: s.texts,
});
export type MaintRecord = s.Infer<typeof MAINT_RECORD>;

/** The longest wait for confirmations. It is shorter than an RPC client's timeout for slow commands. */
export const MAX_MAINT_WAIT_MS = 240_000;

/** The outcome of the drain for a shutdown. */
export const SHUTDOWN_RESULT = s.object({ isComplete: s.flag, text: s.text });
export type ShutdownResult = s.Infer<typeof SHUTDOWN_RESULT>;

/** The answer to a `MAINT_QUERY`. */
export type MaintAnswer = { readonly record: MaintRecord } | { readonly error: string };

/** The maximum length of a reason or a requester's name. Longer text is truncated. */
const MAX_TEXT_CHARS = 200;

/** Makes text safe for files, packets and terminals: one line, with no control or partial characters. */
export function sanitizeReason(text: string): string {
  return text
    .replace(/[\p{C}\p{Z}]+/gu, ' ')
    .trim()
    .slice(0, MAX_TEXT_CHARS)
    .replace(/\p{Cs}$/u, '');
}

/** The notes of a maintenance record whose last change is not on disk, for the reason `unsaved`. */
export function unsavedMaintNotes(on: boolean, hasStateDir: boolean, unsaved: string | undefined): string[] {
  if (!hasStateDir)
    return on ? ["maintenance mode will not survive an agent restart: there is no 'state_dir'"] : [];
  if (unsaved === undefined) return [];
  const consequence = on ? 'end maintenance mode' : 'turn maintenance mode on again';
  return [`the change is not saved yet, so a crash would ${consequence}: ${unsaved}; the agent keeps trying`];
}
