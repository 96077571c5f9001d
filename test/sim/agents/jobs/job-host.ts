import type { Millis } from '../../../../src/base/machine.ts';
import type { FeatureHost } from '../../../../src/feature-api/feature-host.ts';
import type { SavedRun } from '../../../../src/features/jobs/core/messages.ts';
import type { StoredRun } from '../../../../src/features/jobs/core/target/run-records.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import { JOBS, type Scene } from './scene.ts';
import { Scripts } from './scripts.ts';

export const CHECK = 'job-check';

/** What the job workload adds to a host: a service with a check, the jobs, and their scripts. */
export class JobHost {
  readonly scene: Scene;
  readonly base: Host;
  readonly name: string;
  /** The service that the jobs change. A host without a service declares no jobs. */
  readonly service: string | undefined;
  readonly scripts = new Scripts(this);
  /** The services of the latest agent process that has started its node. */
  node: FeatureHost | undefined;
  areChecksPassing = true;
  /** The last time at which the check was run and passed. */
  passedAt: Millis = 0;
  /** Set while the agent stops for a reboot. */
  #rebootDownMs: Millis | undefined;

  constructor(scene: Scene, base: Host, service: string | undefined) {
    this.scene = scene;
    this.base = base;
    this.name = base.name;
    this.service = service;
    if (service === undefined) return;
    const { config } = base;
    const timeout = `${scene.focus.timeoutMs}ms`;
    const limits = {
      timeout,
      stop_grace: '1s',
      drain_wait: '500ms',
      checks_timeout: '5s',
      reboot_timeout: timeout,
    };
    const jobs = Object.entries(JOBS).map(([name, flags]) => {
      const { drain_wait, checks_timeout, reboot_timeout, ...common } = limits;
      const own = { ...(flags.drain && { drain_wait }), ...(flags.reboot && { reboot_timeout }) };
      return [
        name,
        {
          command: ['job'],
          signers: 'none',
          ...flags,
          ...common,
          ...own,
          ...((flags.drain || flags.reboot) && { checks_timeout }),
        },
      ];
    });
    config.jobs = Object.fromEntries(jobs);
    config.checks = {
      ...(config.checks as object),
      [CHECK]: { command: [CHECK], interval: '2s', failures: 1, passes: 1 },
    };
    config.services = { ...(config.services as object), [service]: { port: 8080, checks: [CHECK] } };
  }

  /** Undefined while no agent process has started. */
  get agent(): Agent | undefined {
    return this.base.agent?.running && this.base.agent;
  }

  get isInMaintenance(): boolean {
    return this.agent?.features.maintenance.mode.record.on === true;
  }

  get isDrainedByJob(): boolean {
    return this.agent?.features.maintenance.mode.isKeptByJob === true;
  }

  /** Returns the latest record that the target has written, even if it is not on disk yet. */
  storedRun(id: string): StoredRun | undefined {
    return this.#read(`job-runs/${id}.json`);
  }

  /** Like `storedRun`, for a run that this member has coordinated. */
  savedRun(id: string): SavedRun | undefined {
    return this.#read<{ saved: SavedRun }>(`coordinated-runs/${id}.json`)?.saved;
  }

  setChecks(arePassing: boolean): void {
    if (arePassing === this.areChecksPassing) return;
    this.areChecksPassing = arePassing;
    this.scene.monitor.healthChanges(this);
  }

  /**
   * Records a step in the trace, and gives a waiting fault the chance to strike.
   *
   * @param isStart true for the start of a drain or of a script
   */
  step(describe: () => string, isStart = false): void {
    this.base.note?.(describe());
    this.scene.onStep?.(this, isStart);
  }

  /** Reboots the host, usually after a graceful stop of the agent. */
  reboot(downMs: Millis): void {
    const { base } = this;
    const { workloads, random } = base.stage;
    const isGraceful = base.isAwake && random.below(4) > 0;
    for (const workload of workloads)
      workload.onFault?.(isGraceful ? 'graceful stop' : 'power loss', base, downMs);
    this.#rebootDownMs = isGraceful ? downMs : undefined;
    if (isGraceful) base.stop(downMs);
    else base.losePower(downMs);
  }

  agentEnded(): void {
    const downMs = this.#rebootDownMs;
    this.#rebootDownMs = undefined;
    this.scripts.agentExits();
    if (downMs === undefined) return;
    const { base } = this;
    base.stage.world.after(0, () => {
      for (const workload of base.stage.workloads) workload.onFault?.('power loss', base, downMs);
      base.losePower(downMs);
    });
  }

  get isRebooting(): boolean {
    return this.#rebootDownMs !== undefined;
  }

  #read<T>(name: string): T | undefined {
    const bytes = this.node?.stores.files.read(name);
    return bytes && JSON.parse(Buffer.from(bytes).toString());
  }
}
