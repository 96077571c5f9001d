// The current run of a job is the run that absent and new hosts repeat. Each such run has its own cluster setting, and
// the highest order wins. A coordinator that reports an old run late therefore cannot replace a newer one.

import { compareText, jsonIn } from '../base/text.ts';
import { RUN_ID } from './jobs.ts';
import * as s from './schema.ts';
import type { SettingValues } from './settings.ts';

const SAVED_RUN = s.object({
  order: s.count,
  args: s.texts,
  /** The arguments of the last other release that has worked. No host repeats those. */
  previous: s.optional(s.texts),
});
export type CurrentRun = s.Infer<typeof SAVED_RUN> & { readonly id: string };

export const settingOf = (job: string, id: string): string => `jobs/${job}/${id}`;

/** True for a setting that contains the arguments of a run, which only root may read. */
export function isRunSetting(key: string): boolean {
  const [folder, _job, id = ''] = key.split('/');
  return folder === 'jobs' && RUN_ID.test(id);
}

/** Returns the saved runs of a job, latest first. */
export function savedRuns(settings: SettingValues, job: string): CurrentRun[] {
  const prefix = settingOf(job, '');
  return [...settings]
    .flatMap(([key, value]) => {
      const id = key.startsWith(prefix) ? key.slice(prefix.length) : '';
      const release = RUN_ID.test(id) ? s.parse(SAVED_RUN, jsonIn(value)) : undefined;
      return release === undefined ? [] : [{ ...release, id }];
    })
    .sort((a, b) => b.order - a.order || compareText(b.id, a.id));
}

export function currentRun(settings: SettingValues, job: string): CurrentRun | undefined {
  return savedRuns(settings, job)[0];
}
