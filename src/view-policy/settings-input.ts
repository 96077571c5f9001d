import type { SettingsSource, SettingValues } from '../api/settings.ts';
import type { SettingsUse } from './types.ts';
import type { View } from './view.ts';

export const NO_SETTINGS: SettingValues = new Map();

function selectSettings(values: SettingValues, { keys }: SettingsUse): SettingValues {
  return keys === undefined ? values : new Map([...values].filter(([key]) => keys.includes(key)));
}

export function isSameSettings(a: SettingValues, b: SettingValues): boolean {
  return a === b || (a.size === b.size && [...a].every(([key, value]) => b.get(key) === value));
}

/** Tracks the cluster settings that one handler or renderer receives. Changes to other settings are ignored. */
export class SettingsInput {
  current = NO_SETTINGS;
  /** The view of the last successful action. */
  appliedView: View | undefined;
  /** True while the first action must wait for the settings. */
  isAwaited = false;
  #source: SettingsSource | undefined;

  get isApplied(): boolean {
    return isSameSettings(this.current, this.appliedView?.settings ?? NO_SETTINGS);
  }

  /** Reads the settings, and returns true if the selected values have changed. */
  observe(source: SettingsSource | undefined, use: SettingsUse | undefined): boolean {
    const isUsed = use !== undefined && use.keys?.length !== 0;
    this.#source = isUsed ? source : undefined;
    this.isAwaited = isUsed && this.appliedView === undefined && source?.isAwaited(use.isRequired) === true;
    const next = this.#selected(use);
    if (isSameSettings(next, this.current)) return false;
    this.current = next;
    return true;
  }

  /** True if calling `observe` now could change the selected settings or end the wait for the settings. */
  isOutdated(use: SettingsUse | undefined): boolean {
    return this.isAwaited || !isSameSettings(this.#selected(use), this.current);
  }

  #selected(use: SettingsUse | undefined): SettingValues {
    return this.#source && use ? selectSettings(this.#source.values, use) : NO_SETTINGS;
  }
}
