// A lone run is a run on a host without a cluster. It may be a new site's first deploy, which later hosts must repeat, or a
// trial on a host that then joins production (docs/protocol/catch-up.md).

import { type CurrentRun, savedRuns, settingOf } from '../../../../api/current-run.ts';
import type { SettingValues } from '../../../../api/settings.ts';
import { nextOrder } from './current-run.ts';

/** As a time in milliseconds, this is in 1973. In tenths of a second, it is in 2286. */
const FIRST_CLUSTER_ORDER = 1e11;
const LONE_ORDER_UNIT_MS = 100;

export const isLoneOrder = (order: number): boolean => order < FIRST_CLUSTER_ORDER;

/**
 * Returns the order of a run that begins now. A lone run ranks below every run of a cluster.
 * @param current the order of the current run
 * @param surveyed the orders of the stored runs, which may come from a cluster that this host has left
 */
export function orderOfNewRun(
  { wallMs, isAlone }: { readonly wallMs: number; readonly isAlone: boolean },
  current: number,
  surveyed: readonly number[],
): number {
  if (isAlone && isLoneOrder(current))
    return nextOrder(wallMs / LONE_ORDER_UNIT_MS, [current, ...surveyed.filter(isLoneOrder)]);
  return nextOrder(Math.max(wallMs, FIRST_CLUSTER_ORDER), [current, ...surveyed]);
}

export interface LoneRunParts {
  /** Returns the same object until a setting changes. */
  settings(): SettingValues;
  /** Returns the names of the jobs that this host declares with `catch_up`. */
  jobs(): readonly string[];
  /** True if this host has coordinated the run. */
  isOwn(id: string): boolean;
  /** True while the hold or a run keeps this host in maintenance, as when it joins a cluster. */
  isKeptOut(): boolean;
  /** Reports that this host follows another host's lone run, whose order is not comparable with that of its own. */
  adopted(job: string, run: CurrentRun): void;
  /** Deletes the run's setting in the whole cluster. */
  discard(key: string, run: CurrentRun): void;
}

/** Keeps a lone run from reaching the hosts that were in service before they met its host. */
export class LoneRunFilter {
  readonly #parts: LoneRunParts;
  /** The settings that are being deleted. */
  readonly #discarded = new Set<string>();
  #seen: SettingValues;
  #accepted: SettingValues;

  constructor(parts: LoneRunParts) {
    this.#parts = parts;
    this.#seen = parts.settings();
    this.#accepted = this.#seen;
  }

  /** Judges the runs that have arrived since the last call, and returns the settings without the discarded runs. */
  accepted(): SettingValues {
    const before = this.#seen;
    const settings = this.#parts.settings();
    if (settings === before) return this.#accepted;
    this.#seen = settings;
    for (const job of this.#parts.jobs()) this.#judge(job, before);
    for (const key of this.#discarded) if (!settings.has(key)) this.#discarded.delete(key);
    this.#accepted = new Map([...settings].filter(([key]) => !this.#discarded.has(key)));
    return this.#accepted;
  }

  #judge(job: string, before: SettingValues): void {
    const { isOwn, isKeptOut, adopted } = this.#parts;
    const loneRuns = (settings: SettingValues): CurrentRun[] =>
      savedRuns(settings, job).filter(({ order }) => isLoneOrder(order));
    const runs = loneRuns(this.#seen);
    const arrived = runs.filter(({ id }) => !before.has(settingOf(job, id)) && !isOwn(id));
    if (arrived[0] === undefined) return;
    // The host of a run that this host already follows has deployed again during a partition.
    const isSuccessor = loneRuns(this.#accepted).some(({ id }) => !this.#seen.has(settingOf(job, id)));
    const isAdopted = isKeptOut() || isSuccessor;
    if (isAdopted) adopted(job, arrived[0]);
    for (const run of isAdopted ? runs.filter(({ id }) => isOwn(id)) : arrived) {
      const key = settingOf(job, run.id);
      this.#discarded.add(key);
      this.#parts.discard(key, run);
    }
  }
}
