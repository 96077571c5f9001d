// Cluster settings, and the records that `reeve setting -json` prints (docs/settings.md).

import * as s from './schema.ts';

export const MAX_SETTINGS = 1_024;
/** The maximum total size of all keys and values, in bytes of UTF-8. */
export const MAX_SETTINGS_BYTES = 64 << 10;

export const SETTING_KEY = /^\w[\w./-]{0,127}$/;
export const SETTING_KEY_RULE =
  "a key has 1 to 128 letters, digits and the characters '_', '.', '/' and '-', and starts with a letter, a digit or '_'";

/** Maps each setting's key to its value. The entries are sorted by key. */
export type SettingValues = ReadonlyMap<string, string>;

/** The settings as handlers and renderers see them. */
export interface SettingsSource {
  /** The same map is returned until a value changes. */
  readonly values: SettingValues;
  /**
   * True while a newly started agent expects to receive the settings from other members.
   * @param isRequired true if the caller depends on settings. The agent then asks other members for their settings, even
   * if no member has announced any settings.
   */
  isAwaited(isRequired: boolean): boolean;
  /** Calls the listener when a value has changed or the wait has ended. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void;
}

export const SETTING_RECORD = s.object({
  key: s.text,
  value: s.text,
  /** The name of the user who set the value, for display only. The name is not authenticated. */
  by: s.text,
  /** The member on which the value was set. */
  node: s.text,
  /** The time at which the value was set, according to the clock of the member in `node`. */
  at: s.time,
});
export type SettingRecord = s.Infer<typeof SETTING_RECORD>;

export const SETTING_LIST = s.object({
  /** The member whose copy of the settings is listed. */
  node: s.text,
  /** Sorted by key. */
  settings: s.list(SETTING_RECORD),
  /** The total size of all keys and values. */
  bytes: s.count,
  /** Reasons why the member's copy of the settings may be out of date, or may be lost in a restart. */
  warnings: s.texts,
});
export type SettingList = s.Infer<typeof SETTING_LIST>;

/** The warning in lists and changes before the first join. The CLI recognizes it by its text. */
export const SETTINGS_BEFORE_JOIN =
  "this agent has not reached its cluster yet, so its settings may be outdated, and its changes spread only after it joins; run 'reeve health' for the reason";

export const DEFAULT_SETTING_TIMEOUT_MS = 5_000;
export const MAX_SETTING_TIMEOUT_MS = 60_000;

/**
 * The agent waits up to `timeoutMs` for the other members to confirm the change. The value 0 selects the default
 * timeout.
 */
export const SETTING_SET_REQUEST = s.request({
  key: s.text,
  value: s.text,
  by: s.text,
  timeoutMs: s.duration,
});
export const SETTING_DELETE_REQUEST = s.request({ key: s.text, by: s.text, timeoutMs: s.duration });

/**
 * The reasons why a member may not have confirmed a change to a setting. An `unconfirmed` member is alive but has not
 * answered, or has not saved the change. A `failed` member receives the change when it returns. An `unsupported` member
 * runs Serf or is an embedded member. A `superseded` member has a later change of the same key.
 */
export const MISSING_REASONS = ['unconfirmed', 'failed', 'unsupported', 'superseded'] as const;
export type MissingReason = (typeof MISSING_REASONS)[number];

/** The result of setting or deleting a key. */
export const SETTING_CHANGE = s.object({
  key: s.text,
  /** Absent if the key was deleted. */
  value: s.optional(s.text),
  /** The number of members that have not left the cluster, including this member. */
  members: s.count,
  /** The number of members that have confirmed the change, including this member. */
  confirmed: s.count,
  /** The members that have not confirmed the change, sorted by name. */
  missing: s.list(s.object({ node: s.text, reason: s.oneOf(MISSING_REASONS) })),
  /** True if the agent has reached none of its saved peers in time, so the counts omit its cluster. */
  awaits_peers: s.optional(s.flag),
  warnings: s.texts,
});
export type SettingChange = s.Infer<typeof SETTING_CHANGE>;
