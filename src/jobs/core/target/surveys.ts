import type { Millis } from '../../../base/machine.ts';
import type { JobMessage, JobReply } from '../messages.ts';
import { knownRuns, type RunMemory } from './run-order.ts';

/** How long a member remembers a survey. By then, the run's witnesses have stored the run, or the run was refused. */
const MAX_SURVEY_AGE_MS = 60_000;
const MAX_SURVEYS = 32;

/** Answers `job-survey`. Of two runs that begin at the same time, the second one to ask learns of the first one. */
export class Surveys {
  #recent: (JobMessage<'job-survey'> & { readonly coordinator: string; readonly at: Millis })[] = [];

  answer(
    now: Millis,
    from: string,
    message: JobMessage<'job-survey'>,
    memory: RunMemory,
  ): JobReply<'job-survey'> {
    const known = knownRuns(memory, message.job);
    const recent = this.#recent.filter(({ at }) => now - at < MAX_SURVEY_AGE_MS);
    this.#recent = [...recent, { ...message, coordinator: from, at: now }].slice(-MAX_SURVEYS);
    const starting = recent.filter(({ job }) => job === message.job);
    return {
      ...known,
      open: [...known.open, ...starting.map(({ id, coordinator }) => ({ id, coordinator }))],
    };
  }
}
