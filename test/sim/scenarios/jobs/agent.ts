import { outOfService } from '../../../../src/api/service.ts';
import type { CodedError } from '../../../../src/base/errors.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { isListed } from '../../../../src/catalog/instances.ts';
import type { ClusterParts, CoordinatorParts } from '../../../../src/jobs/core/coordinator/parts.ts';
import { RunCoordinator } from '../../../../src/jobs/core/coordinator/run-coordinator.ts';
import type { SendRequest } from '../../../../src/jobs/core/link.ts';
import type { SavedRun } from '../../../../src/jobs/core/messages.ts';
import { jobFinder } from '../../../../src/jobs/core/tag.ts';
import { JobTarget, TARGET_TOPICS } from '../../../../src/jobs/core/target/job-target.ts';
import type { TargetParts } from '../../../../src/jobs/core/target/parts.ts';
import type { Maintenance } from '../../../../src/maintenance/maintenance.ts';
import { drainOf } from './drain.ts';
import type { Host } from './host.ts';
import { senderOf, serve } from './link.ts';
import { JOBS, PEERS, upTo } from './stage.ts';

/** One agent process, with the shipped `JobTarget` and one shipped `RunCoordinator` per run. */
export class Agent {
  readonly target: JobTarget;
  readonly coordinators = new Map<string, RunCoordinator>();
  /** The number of an operator's commands that are waiting for other members. */
  pendingCommands = 0;
  readonly #host: Host;
  readonly #send: SendRequest;
  readonly #saved: readonly SavedRun[];
  #wakeAt: Millis = Number.POSITIVE_INFINITY;
  #isStopping = false;

  constructor(host: Host, maintenance: Maintenance) {
    const content = host.disk.open();
    this.#host = host;
    this.#send = senderOf(host);
    this.#saved = content.coordinated;
    this.target = new JobTarget(this.#targetParts(maintenance), content.target);
  }

  get isCoordinating(): boolean {
    return [...this.coordinators.values()].some(({ isRunning }) => isRunning);
  }

  /** Starts to answer requests, and continues the work of the previous process. */
  recover(now: Millis): void {
    const host = this.#host;
    this.target.recover(now);
    for (const topic of TARGET_TOPICS)
      serve(host, topic, (at, from, message, reply) => this.target.handle(at, from, topic, message, reply));
    serve(host, 'job-report', (at, from, { id, state }, reply) => {
      this.coordinators.get(id)?.report(at, from, state);
      reply({});
    });
    serve(host, 'job-cancel', (at, _from, { id, kill }, reply) => {
      this.coordinators.get(id)?.cancel(at, kill);
      reply({});
    });
    serve(host, 'job-status', (_at, _from, { id }, reply) => {
      const page = this.find(id);
      reply({ isUnchanged: false, ...(page !== undefined && { page }) });
    });
    host.node.onMemberChanged = () =>
      host.after(0, (at) => {
        for (const coordinator of host.agent?.coordinators.values() ?? []) coordinator.clusterChanged(at);
      });
    for (const saved of this.#saved.filter(({ state }) => state === 'running')) {
      host.stage.monitor.restores(host, saved);
      this.#add(saved).restore(now);
    }
  }

  /** Returns a run that this member coordinates or has coordinated. */
  find(id: string): SavedRun | undefined {
    return this.coordinators.get(id)?.view() ?? this.#host.disk.coordinated.get(id);
  }

  /** Starts a new run, or a new term of a run. Returns false if the agent cannot coordinate the run. */
  coordinate(now: Millis, saved: SavedRun, how: 'start' | 'resume'): boolean {
    const { id } = saved.run.plan.request;
    if (this.#isStopping || this.coordinators.get(id)?.isRunning === true) return false;
    this.coordinators.get(id)?.flush();
    const error: CodedError | undefined = this.#add(saved)[how](now);
    if (error !== undefined) this.coordinators.delete(id);
    return error === undefined;
  }

  prepareRestart(now: Millis, ready: () => void): void {
    this.target.prepareRestart(now, () =>
      this.#host.after(0, () => {
        this.#stopCoordinators();
        ready();
      }),
    );
  }

  stop(now: Millis, stopped: () => void): void {
    this.#stopCoordinators();
    this.target.stop(now, () => this.#host.after(0, stopped));
  }

  /** Must be called after each input to a state machine. */
  setTimer(): void {
    const machines = () => [this.target, ...this.coordinators.values()];
    const dueAt = Math.min(...machines().map((machine) => machine.nextDeadline()));
    if (dueAt >= this.#wakeAt) return;
    this.#wakeAt = dueAt;
    // The extra microsecond keeps rounding errors from firing the timer early.
    this.#host.after(Math.max(0, dueAt - this.#host.stage.world.now) + 0.001, (now) => {
      if (this.#wakeAt !== dueAt) return;
      this.#wakeAt = Number.POSITIVE_INFINITY;
      for (const machine of machines()) if (machine.nextDeadline() <= now) machine.tick(now);
    });
  }

  clusterFor(job: string): ClusterParts {
    const { name, node } = this.#host;
    const flagsIn = jobFinder(job);
    return {
      self: name,
      send: this.#send,
      member: (other) => {
        const member = node.serf.directory.member(other);
        return member && { status: member.status, isReeve: true, job: flagsIn(member.tags) };
      },
    };
  }

  #stopCoordinators(): void {
    this.#isStopping = true;
    for (const coordinator of this.coordinators.values()) coordinator.flush();
    this.coordinators.clear();
  }

  #add(saved: SavedRun): RunCoordinator {
    const host = this.#host;
    const { monitor, random } = host.stage;
    const { id, job } = saved.run.plan.request;
    // A coordinator that has been replaced or stopped receives no further input.
    const isCurrent = (): boolean => this.coordinators.get(id) === coordinator;
    const parts: CoordinatorParts = {
      ...this.clusterFor(job),
      send: (member, topic, message, settled) =>
        this.#send(member, topic, message, (now, outcome) => isCurrent() && settled(now, outcome)),
      servicesOf: (name) => [host.node.serf.directory.member(name)?.tags.get('role') ?? []].flat(),
      instances: (service) =>
        host.node
          .members()
          .filter((member) => isListed(member) && member.tags.get('role') === service)
          .map((member) => ({ node: member.name, healthy: outOfService(member) === undefined })),
      date: () => new Date(host.wallClock).toISOString(),
      survey: (settled) =>
        host.after(
          upTo(random, [5, 5, 2_000]),
          (now) => isCurrent() && settled(now, { peers: PEERS, notes: [] }),
        ),
      save: (run) => host.disk.saveCoordinated(run),
      changed: () => monitor.coordinatorReports(host, coordinator.view()),
    };
    const coordinator = new RunCoordinator(parts, saved, monitor.runOf(id).input);
    this.coordinators.set(id, coordinator);
    return coordinator;
  }

  #targetParts(maintenance: Maintenance): TargetParts {
    const host = this.#host;
    const hasJobs = host.service !== undefined;
    return {
      self: host.name,
      store: host.disk,
      scripts: host.scripts,
      drain: drainOf(host, maintenance),
      send: this.#send,
      rulesOf: (job) => (hasJobs ? JOBS[job] : undefined),
      hasJobs: () => hasJobs,
      verify: (_plan, settled) => host.after(0, (now) => settled(now, { refusal: 'no signer is trusted' })),
      bootId: () => `boot ${host.boots}`,
      wallClock: () => host.wallClock,
      formatTime: (ms) => new Date(ms).toISOString(),
      onChange: ({ request }, record) => host.stage.monitor.targetReports(host, request.id, record),
    };
  }
}
