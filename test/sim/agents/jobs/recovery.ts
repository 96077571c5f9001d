import {
  ACTIVE_STATES,
  MAX_JOB_TARGETS,
  type RunStatus,
  type TargetRecord,
  type TargetState,
} from '../../../../src/api/jobs.ts';
import { pick, type Violation } from '../stage.ts';
import { hasSucceeded, type RunHistory } from './history.ts';
import type { JobHost } from './job-host.ts';
import { lookUp, resumeRun } from './operator.ts';
import type { Scene } from './scene.ts';

/** The time for delayed requests and for the last gossip about a host to arrive. */
const QUIET_MS = 1_000;

/** True if the host is down, coordinates an active run, or works on a job. */
export function isBusy(host: JobHost): boolean {
  const isActive = (state: TargetState | undefined): boolean => ACTIVE_STATES.some((each) => each === state);
  return (
    host.isRebooting ||
    host.agent?.features.coordinator.runs().some(({ state }) => state === 'running') !== false ||
    [...host.scene.monitor.runs.keys()].some((id) => isActive(host.storedRun(id)?.attempt?.record.state))
  );
}

/** Checks that all runs end after the faults, and that a resume then completes each run. */
export class Recovery {
  readonly #scene: Scene;
  /** Each step begins when no run is active. */
  #steps: (() => unknown)[] | undefined;
  #busyAt = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** Takes the next step if possible. Call it only while all members see each other. */
  unsettled(): Violation | undefined {
    const {
      hosts,
      pendingCommands,
      stage: { world },
    } = this.#scene;
    const busy = hosts.filter(isBusy).map(({ name }) => name);
    if (busy.length > 0 || pendingCommands > 0 || this.#busyAt === 0) this.#busyAt = world.now;
    if (world.now >= this.#busyAt + QUIET_MS) {
      this.#steps ??= this.#plan();
      const step = this.#steps.shift();
      if (step === undefined) return undefined;
      if (step() !== undefined) this.#busyAt = world.now;
    }
    return { check: 'run-ends', text: `a run or a command is still active on ${busy.join(', ')}` };
  }

  #plan(): (() => unknown)[] {
    const { hosts, monitor, focus } = this.#scene;
    for (const host of hosts) {
      monitor.checkUndrained(host);
      host.scripts.killOrphans();
      host.setChecks(true);
    }
    // A run that no member has saved does not exist.
    const runs = [...monitor.runs.values()].filter(
      ({ terms, works, hasLostState, isUnsaved }) =>
        terms.length > 0 && !hasLostState && (isUnsaved !== true || works.length > 0),
    );
    return runs.flatMap((run) => {
      const { id } = run.plan.request;
      // If no target has stored a run, only a coordinator has its input.
      const host = run.works.length > 0 ? pick(this.#scene.stage.random, hosts) : run.origin;
      if (focus.isPlanned) return [() => this.#verify(host, run, 'survives-restarts')];
      // A duty with a lease may need longer to move than the short timeout of the fault period allows.
      const rollout = { minHealthy: 0, maxFailures: MAX_JOB_TARGETS, drainTimeoutMs: 30_000 };
      const resume = () => resumeRun(host, id, { retryFailed: true, overwrite: true, rollout });
      let earlierWorks: RunHistory['works'] = [];
      // A concurrent resume may have used the same round. Its failures show only now, and need the next round.
      const hasUnseenFailure = ({ node, state, round }: TargetRecord, { plan }: RunStatus): boolean =>
        state === 'failed' &&
        round === plan.request.round &&
        earlierWorks.some((work) => work.host.name === node && work.plan.request.round === round);
      return [
        () => {
          earlierWorks = [...run.works];
          return resume();
        },
        async () => {
          const status = await lookUp(host, id);
          if (status?.targets.some((target) => hasUnseenFailure(target, status))) await resume();
        },
        () => this.#verify(host, run, 'resume-completes'),
      ];
    });
  }

  async #verify(
    host: JobHost,
    { plan, works }: RunHistory,
    check: 'survives-restarts' | 'resume-completes',
  ): Promise<void> {
    const { hosts, monitor } = this.#scene;
    const { id, targets } = plan.request;
    const status = await lookUp(host, id);
    for (const target of hosts.filter(({ name, service }) => service && targets.includes(name))) {
      const record = status?.targets.find(({ node }) => node === target.name);
      if (record?.state !== 'succeeded' || !works.some((work) => work.host === target && hasSucceeded(work)))
        monitor.fail(check, `${id} has not succeeded on ${target.name}: ${JSON.stringify(record)}`);
      monitor.checkUndrained(target);
    }
  }
}
