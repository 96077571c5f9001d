import type { HealthProblem } from '../../../api/health.ts';
import { type KeyProbe, probeRequest } from '../../../api/jobs.ts';
import type { Feature } from '../../../feature-api/feature.ts';
import { type Clock, dateOf } from '../../../system/platform/clock.ts';
import { throttled } from '../../../system/platform/throttle.ts';
import type { JobSpec } from '../config.ts';
import type { JobSystem } from './system.ts';

/** Finds the jobs that this host declares but cannot run, for `health` and for the plan of a run. */
export class Readiness implements Feature {
  readonly operations = {};
  /** Concurrent `health` requests share one check. */
  readonly refreshProblems: () => Promise<void>;
  readonly #clock: Clock;
  readonly #system: Pick<JobSystem, 'problemOf' | 'verify'>;
  #problems: readonly HealthProblem[] = [];

  constructor(clock: Clock, system: Pick<JobSystem, 'problemOf' | 'verify'>, jobs: () => readonly JobSpec[]) {
    this.#clock = clock;
    this.#system = system;
    this.refreshProblems = throttled(clock, 0, async () => {
      const found = await Promise.all(
        jobs().map(async (job) => healthProblems(job, await this.problemOf(job))),
      );
      this.#problems = found.flat();
    });
  }

  problems(): readonly HealthProblem[] {
    return this.#problems;
  }

  /** @param probe if given, the job must also accept its key */
  async problemOf(job: JobSpec, probe?: KeyProbe): Promise<string | undefined> {
    const now = dateOf(this.#clock);
    const problem = await this.#system.problemOf?.(job, now);
    if (problem !== undefined || probe === undefined || job.signers === undefined) return problem;
    const request = probeRequest(job.name, probe.expires);
    const verdict = await this.#system.verify(request, probe.signature, job.signers, now);
    return 'refusal' in verdict ? verdict.refusal : undefined;
  }
}

function healthProblems({ name }: JobSpec, problem: string | undefined): HealthProblem[] {
  if (problem === undefined) return [];
  const next = "repair that, or remove the job from this host's configuration and run 'reeve reload'";
  return [{ what: 'job', severity: 'warning', text: `this host cannot run job '${name}': ${problem}`, next }];
}
