import type { JobPlan } from '../../../../../src/api/jobs.ts';
import { NO_BYTES } from '../../../../../src/base/bytes.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import type { StoredRun } from '../../../../../src/features/jobs/core/target/run-records.ts';
import type { JobSystem } from '../../../../../src/features/jobs/target/system.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import { startScript } from '../../programs.ts';
import { upTo } from '../../stage.ts';

export const CHECK = 'app-check';
export const INSTALL = 'install';
export const SERVICE = 'app';
const MAX_SCRIPT_MS: Millis = 2_000;
/** A release whose name starts with `fading` fails the check at most this long after its installation. */
export const MAX_FADE_MS: Millis = 40_000;

/** A release whose name starts with `broken` fails the check, and one that starts with `missing` fails the script. */
export type ReleaseKind = 'good' | 'broken' | 'missing';

export const releaseOf = ({ request }: JobPlan): string => request.args[0] ?? '';

/** The ID of the operator's run that a plan performs or repeats. */
export const originOf = ({ request, catchUp }: JobPlan): string => catchUp?.repeats ?? request.id;

/** A host that serves an application, whose parts the jobs install. */
export class WebHost {
  readonly base: Host;
  readonly name: string;
  /** By job, the run whose script has last completed here. */
  readonly installed = new Map<string, JobPlan>();
  /** By job, the run whose script has last started here. */
  readonly started = new Map<string, JobPlan>();
  /** When the installed release begins to fail its check. */
  failsAt: Millis = Number.POSITIVE_INFINITY;

  constructor(base: Host, jobs: readonly string[]) {
    this.base = base;
    this.name = base.name;
    const job = {
      command: [INSTALL],
      signers: 'none',
      drain: true,
      catch_up: true,
      drain_wait: '500ms',
      checks_timeout: '12s',
      stop_grace: '1s',
    };
    Object.assign(base.config, {
      jobs: Object.fromEntries(jobs.map((name) => [name, job])),
      checks: { [CHECK]: { command: [CHECK], interval: '2s', failures: 1, passes: 1 } },
      services: { [SERVICE]: { port: 8080, checks: [CHECK] } },
    });
  }

  /** Undefined while no agent process has started. */
  get agent(): Agent | undefined {
    return this.base.agent?.running && this.base.agent;
  }

  get isWorking(): boolean {
    if (this.base.stage.world.now >= this.failsAt) return false;
    return ![...this.installed.values()].some((plan) => releaseOf(plan).startsWith('broken'));
  }

  get isInService(): boolean {
    return this.agent !== undefined && !this.agent.features.maintenance.mode.record.on;
  }

  planOf(id: string): JobPlan | undefined {
    const bytes = this.agent?.features.host.stores.files.read(`job-runs/${id}.json`);
    return bytes && (JSON.parse(Buffer.from(bytes).toString()) as StoredRun).run?.plan;
  }

  /** Replaces the host with a new one of the same name, whose image has no release. */
  replace(downMs: Millis): void {
    this.base.losePower(downMs);
    this.base.machine.disk.replace(new Map());
    this.installed.clear();
    this.started.clear();
    this.failsAt = Number.POSITIVE_INFINITY;
  }

  /** The script `INSTALL`. It is atomic, and an orphan installs nothing. */
  install(agent: Agent, id: string) {
    const plan = this.planOf(id) as JobPlan;
    const isMissing = releaseOf(plan).startsWith('missing');
    this.started.set(plan.request.job, plan);
    return {
      plan,
      tookMs: upTo(this.base.stage.random, [50, MAX_SCRIPT_MS]),
      code: isMissing ? 1 : 0,
      onEnd: (isComplete: boolean): void => {
        if (!isComplete || isMissing || agent.process.hasEnded) return;
        const { world, random } = this.base.stage;
        const fades = releaseOf(plan).startsWith('fading');
        this.installed.set(plan.request.job, plan);
        this.failsAt = fades
          ? world.now + upTo(random, [MAX_FADE_MS / 3, MAX_FADE_MS])
          : Number.POSITIVE_INFINITY;
      },
    };
  }
}

/** Runs the scripts of jobs as the stage's fake scripts, with the run's ID as their argument. */
export function jobSystemOf(agent: Agent): JobSystem {
  const nothing = (): void => undefined;
  const noOutput = { output: NO_BYTES, cutBytes: 0 };
  return {
    start(spec, { id }) {
      const script = startScript(agent, { ...spec, command: [INSTALL, id] }, new Map());
      return {
        done: script.done.then(({ exit }) =>
          exit.type === 'code'
            ? { how: 'exited', exitCode: exit.code, ...noOutput }
            : { how: 'stopped', ...noOutput },
        ),
        output: () => noOutput,
        stop: () => script.stop(spec.stopGraceMs),
      };
    },
    orphanOf: () => undefined,
    bootId: () => `boot ${agent.host.machine.boots}`,
    verify: async () => ({ refusal: 'no signer is trusted' }),
    prepare: nothing,
    beginShutdown: nothing,
    close: nothing,
  };
}
