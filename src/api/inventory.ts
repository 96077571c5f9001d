// What a host declares, as checksums, for `reeve diff`. It contains no values, paths or contents.

import * as s from './schema.ts';

export const ENTRY_KINDS = ['handler', 'job', 'check', 'renderer', 'duty'] as const;
export type EntryKind = (typeof ENTRY_KINDS)[number];

/** Stands for the checksum of a text field or of a private file, unless the host sets `remote_admin`. */
export const HIDDEN = 'hidden';
/** A binary, special or large file, one on a share, or one that the agent cannot read. */
export const SKIPPED = 'skipped';
export const MISSING = 'missing';

const FILE_RECORD = s.object({
  /** A checksum, `HIDDEN`, `SKIPPED` or `MISSING`. */
  sum: s.text,
  /** The time of the last edit, in seconds since 1970. Only with a checksum. */
  changed: s.optional(s.number),
});
export type FileRecord = s.Infer<typeof FILE_RECORD>;

const INVENTORY_ENTRY = s.object({
  kind: s.oneOf(ENTRY_KINDS),
  name: s.text,
  /** A checksum or `HIDDEN` for each field, unless it is unset or has its default. */
  fields: s.map(s.text),
  /** By their use and position, such as `script`, `script 2` or `template`. */
  files: s.map(FILE_RECORD),
});
export type InventoryEntry = s.Infer<typeof INVENTORY_ENTRY>;

/** With `job`, the reply has only that job. */
export const INVENTORY_REQUEST = s.request({ job: s.optional(s.text) });
export const INVENTORY_RECORD = s.list(INVENTORY_ENTRY);
