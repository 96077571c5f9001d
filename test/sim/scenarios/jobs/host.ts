import { JOBS_TAG } from '../../../../src/api/jobs.ts';
import { HEALTH_TAG, MAINT_TAG } from '../../../../src/api/service.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { encodeJobsTag } from '../../../../src/jobs/core/tag.ts';
import { Maintenance } from '../../../../src/maintenance/maintenance.ts';
import { Stores } from '../../../../src/platform/stores.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { Agent } from './agent.ts';
import { Disk } from './disk.ts';
import { Scripts } from './scripts.ts';
import { JOBS, START_TIME, type Stage } from './stage.ts';

const RETRY_JOIN_MS = 3_000;
/** The time that an agent takes to announce that it leaves the cluster. */
const LEAVE_MS = 1_000;

/** Returns the tags that do not change during a simulation. */
export function fixedTags(service: string | undefined): Record<string, string> {
  if (service === undefined) return {};
  const jobs = Object.entries(JOBS).map(([name, rules]) => ({ name, ...rules }));
  return { role: service, [JOBS_TAG]: encodeJobsTag(jobs) };
}

/** A simulated host: everything that outlives the agent's process, and the ways in which that process ends. */
export class Host {
  readonly stage: Stage;
  readonly node: SimNode;
  readonly name: string;
  /** The service that runs on this host. A host without a service declares no jobs. */
  readonly service: string | undefined;
  readonly disk = new Disk(this);
  readonly scripts = new Scripts(this);
  agent: Agent | undefined;
  boots = 1;
  areChecksPassing = true;
  /** True from an operator's `reeve maint on` until the next `reeve maint off`. */
  hasOperatorMaintenance = false;
  /** True while a planned restart or stop is in progress. */
  isExiting = false;
  readonly #fixedTags: Readonly<Record<string, string>>;
  readonly #clockErrorMs: Millis;
  #maintenance: Maintenance | undefined;
  #stores: Stores | undefined;
  #maintenanceTag = '';
  /** Counts the exits of the agent, so that the timers of an earlier process do not fire. */
  #exits = 0;
  #overdue: ((now: Millis) => void)[] = [];

  constructor(stage: Stage, node: SimNode) {
    this.stage = stage;
    this.node = node;
    this.name = node.name;
    this.#fixedTags = node.givenConfig.tags ?? {};
    this.service = this.#fixedTags.role;
    this.#clockErrorMs = stage.random.below(3_600_000);
  }

  get isAwake(): boolean {
    return this.agent !== undefined && !this.node.isPaused;
  }

  get isInMaintenance(): boolean {
    return this.#maintenanceTag !== '';
  }

  get isDrainedByJob(): boolean {
    return this.#maintenance?.isKeptByJob === true;
  }

  get wallClock(): number {
    return START_TIME + this.#clockErrorMs + Math.floor(this.stage.world.now);
  }

  /**
   * Records a step in the trace, and gives a waiting fault the chance to strike.
   *
   * @param isStart true for the start of a drain or of a script
   */
  step(describe: () => string, isStart = false): void {
    this.stage.trace?.(`${this.name}: ${describe()}`);
    this.stage.onStep?.(this, isStart);
  }

  /** Sets a timer of the current agent process. The timer does not fire while the process is paused. */
  after(delayMs: Millis, action: (now: Millis) => void): void {
    const { world } = this.stage;
    const exits = this.#exits;
    world.after(delayMs, () => {
      if (exits !== this.#exits) return;
      if (this.node.isPaused) this.#overdue.push(action);
      else {
        action(world.now);
        this.agent?.setTimer();
      }
    });
  }

  start(): void {
    this.step(() => 'the agent starts');
    this.#maintenance = this.#openMaintenance();
    if (!this.node.isRunning) {
      this.node.boot();
      this.#join();
    }
    const agent = new Agent(this, this.#maintenance);
    this.agent = agent;
    this.after(0, (now) => agent.recover(now));
  }

  setChecks(arePassing: boolean): void {
    if (arePassing === this.areChecksPassing) return;
    this.areChecksPassing = arePassing;
    this.stage.monitor.healthChanges(this);
    this.#publish();
  }

  /** Runs `reeve maint on` or `reeve maint off`. */
  setMaintenance(on: boolean): void {
    this.hasOperatorMaintenance = on;
    void this.#maintenance?.set({ on, reason: '', by: 'operator', forMs: 0 });
    this.stage.monitor.operatorSetsMaintenance(this, on);
  }

  /** Kills the agent. Its scripts survive unless the service manager kills them too. */
  crash(downMs: Millis): void {
    this.#exit(downMs);
    this.node.crash();
    if (this.stage.random.below(2) === 0) this.scripts.killOrphans();
  }

  losePower(downMs: Millis): void {
    if (this.agent !== undefined) {
      this.#exit(downMs);
      this.node.crash({ powerLoss: true });
    }
    this.#boot();
  }

  /** Runs `reeve restart`. */
  restart(downMs: Millis): void {
    this.isExiting = true;
    this.after(0, (now) => this.agent?.prepareRestart(now, () => this.crash(downMs)));
  }

  /** Stops the agent gracefully, with or without leaving the cluster, and then calls `stopped`. */
  stop(downMs: Millis, stopped?: () => void): void {
    const { world, random, monitor } = this.stage;
    this.isExiting = true;
    const exit = (): void => {
      const leaves = random.below(2) === 0;
      this.#exit(LEAVE_MS + 1 + downMs);
      if (leaves) {
        this.step(() => 'leaves the cluster');
        monitor.leaves(this);
        this.node.leave();
      }
      world.after(leaves ? LEAVE_MS : 0, () => this.node.isRunning && this.node.crash());
      stopped?.();
    };
    this.after(0, (now) => this.agent?.stop(now, exit));
  }

  reboot(downMs: Millis): void {
    if (this.isAwake && !this.isExiting && this.stage.random.below(4) > 0)
      this.stop(downMs, () => this.#boot());
    else this.losePower(downMs);
  }

  pause(forMs: Millis): void {
    const exits = this.#exits;
    this.node.pause();
    this.stage.world.after(forMs, () => {
      if (exits !== this.#exits) return;
      this.node.resume();
      for (const action of this.#overdue.splice(0)) this.after(0, action);
    });
  }

  #exit(downMs: Millis): void {
    this.stage.trace?.(`${this.name}: the agent exits for ${Math.round(downMs)} ms`);
    this.#exits += 1;
    this.#overdue = [];
    this.agent = undefined;
    this.isExiting = false;
    this.scripts.agentExits();
    this.stage.monitor.agentExits(this);
    this.stage.world.after(downMs, () => this.start());
  }

  #boot(): void {
    this.scripts.killOrphans();
    this.boots += 1;
    this.stage.monitor.boots(this);
  }

  /** Repeats the join until it has succeeded, as `retry_join` does. */
  #join(): void {
    this.node.join(this.stage.hosts.filter((host) => host !== this).map(({ node }) => node));
    this.after(RETRY_JOIN_MS, () => this.node.alive().length > 1 || this.#join());
  }

  /** The previous process hands its state over, which stands for the maintenance file. */
  #openMaintenance(): Maintenance {
    const ignore = (): void => undefined;
    const keep = (tags: ReadonlyMap<string, string>): void => {
      this.#maintenanceTag = tags.get(MAINT_TAG) ?? '';
      this.stage.monitor.maintenanceChanges(this);
      this.stage.balancer.update(this);
      this.#publish();
    };
    const clock = { wall: () => this.wallClock, soon: ignore } as never;
    const inherited = this.#stores?.restartState();
    this.#stores = new Stores({ clock, disk: undefined, inherited, warn: ignore });
    return new Maintenance({
      node: this.name,
      clock,
      stores: this.#stores,
      // A simulation never yields to the event loop, so the callbacks of a settled promise would only pile up.
      tags: { current: new Map(), keep, flush: () => new Promise(ignore) },
      notify: ignore,
      warn: ignore,
    });
  }

  #publish(): void {
    const tags = (): Record<string, string> => ({
      ...this.#fixedTags,
      ...(this.isInMaintenance && { [MAINT_TAG]: this.#maintenanceTag }),
      ...(!this.areChecksPassing && { [HEALTH_TAG]: 'failing' }),
    });
    this.node.setBootTags(tags());
    if (this.agent !== undefined) this.after(0, () => this.node.setTags(tags()));
  }
}
