import { isFailure, isResult, type RunStatus, type TargetState } from '../../../../src/api/jobs.ts';
import { assert } from '../../../../src/base/assert.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { isUntouched } from '../../../../src/features/jobs/core/coordinator/saved-run.ts';
import { isBefore, isSupersededBy, type SavedRun } from '../../../../src/features/jobs/core/messages.ts';
import { sha256Hex } from '../../../../src/wire/digest.ts';
import type { Stage } from '../stage.ts';
import {
  hasFailed,
  hasScriptSucceeded,
  hasSucceeded,
  isTrue,
  isUnsaved,
  MIN_CLOCK_RATE,
  mayHaveRun,
  occupiesSlot,
  type Report,
  type RunHistory,
  successKey,
  type Work,
} from './history.ts';
import type { JobHost as Host } from './job-host.ts';
import { checkBeginning, checkBusyTarget, checkNewestWins, checkSuperseded } from './overlap.ts';
import { JOBS, type Situation } from './scene.ts';
import type { Script } from './scripts.ts';

export const INVARIANTS = [
  'at-most-once',
  'only-failures-repeat',
  'one-at-a-time',
  'no-overlap',
  'busy-target-stops-run',
  'newest-wins',
  'superseded-run-stops',
  'true-results',
  'cancelled-run-starts-nothing',
  'window',
  'canary',
  'failure-budget',
  'min-healthy',
  'drained-before-job',
  'failed-host-stays-drained',
  'no-host-left-drained',
  'operator-maintenance',
  'run-ends',
  'survives-restarts',
  'resume-completes',
] as const;
export type Invariant = (typeof INVARIANTS)[number];

/** What the rules for drains need to know about one host. */
interface HostHistory {
  /** The last work that drains or reboots the host. */
  disruptive?: Work;
  /** True from the start of a drain job's script until that script and the checks have succeeded. */
  mustStayDrained?: boolean;
  /** True if a job that may have run has failed since the host was last in service. */
  mayStayDrained?: boolean;
  /**
   * Gossip is late, so `-min-healthy` is checked only against facts that every coordinator must know: that a host has
   * been healthy or unhealthy since before the first run, or that the run itself has drained such a healthy host.
   */
  health: 'always healthy' | 'always unhealthy' | 'changing' | { readonly drainedBy: string };
  hasLeftCluster?: boolean;
  /** True if an operator has ended the maintenance since a job last began it. A crash may undo an unsaved end. */
  wasEndedByOperator?: boolean;
  exitedAt?: Millis;
  bootedAt?: Millis;
}

const namesOf = (works: readonly Work[]): string[] => [...new Set(works.map(({ host }) => host.name))];

/** Records what really happens on the hosts, and checks the invariants at each step. */
export class Monitor {
  readonly runs = new Map<string, RunHistory>();
  readonly #stage: Stage;
  readonly #world: Stage['world'];
  readonly #hosts = new Map<Host, HostHistory>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#world = stage.world;
  }

  fail(check: Invariant, text: string): void {
    this.#stage.fail(check, text);
  }

  saw(situation: Situation): void {
    this.#stage.count(`job: ${situation}`);
  }

  runOf(id: string): RunHistory {
    return this.runs.get(id) as RunHistory;
  }

  /** Must be called before the agents start. */
  watch(host: Host): void {
    this.#hosts.set(host, { health: host.areChecksPassing ? 'always healthy' : 'always unhealthy' });
  }

  /** Reads the host's record of a run, and returns the work that the record describes. */
  #readWork(host: Host, id: string): Work | undefined {
    const { run, attempt, decided } = host.storedRun(id) ?? {};
    if (run === undefined || attempt === undefined || decided === undefined) return undefined;
    const {
      acceptedAt,
      rules,
      peers,
      record: { state, round = 1 },
    } = attempt;
    const known = this.runOf(id).works.findLast(
      (work) => work.host === host && work.acceptedAt === acceptedAt,
    );
    if (known !== undefined) return Object.assign(known, { storedState: state });
    const plan = { ...run.plan, request: { ...run.plan.request, round } };
    const balancers = [host.name, ...(peers?.balancers ?? [])];
    const work = { host, plan, rules, balancers, term: decided.term, acceptedAt, storedState: state, state };
    this.runOf(id).works.push(work);
    if (rules.drain || rules.reboot) this.#of(host).disruptive = work;
    return work;
  }

  drainStarts(host: Host, id: string): void {
    const work = this.#acceptedWork(host, id);
    this.#checkRollout(work);
    this.#of(host).wasEndedByOperator = false;
    if (this.#of(host).health !== 'always healthy') return;
    this.#checkMinHealthy(work);
    this.#of(host).health = { drainedBy: id };
  }

  drainFails(host: Host): void {
    this.saw('drain that fails');
    (this.#of(host).disruptive as Work).hasDrainFailed = true;
  }

  drainEnds(host: Host): void {
    const history = this.#of(host);
    if (history.mustStayDrained) this.fail('failed-host-stays-drained', `${host.name} returns to service`);
    history.mayStayDrained = false;
    history.health = 'changing';
  }

  scriptStarts(host: Host, script: Script, input: Uint8Array): void {
    const { id, job, round, inputDigest } = script.request;
    const run = this.runOf(id);
    const work = this.#acceptedWork(host, id);
    // A host with a full disk forgets its success in a crash. Only the coordinator can then prevent a repetition.
    const isKnownSuccess = run.knownSuccesses.has(successKey(work.term, host.name));
    const where = `${id} starts on ${host.name} in round ${round}`;
    for (const earlier of run.works.filter((each) => each.host === host && each.script !== undefined)) {
      this.saw('job repeated in a later round');
      if ((earlier.script as Script).request.round >= round) this.fail('at-most-once', `${where} again`);
      else if (
        (earlier.storedState === 'succeeded' && !earlier.isForgotten) ||
        (isKnownSuccess && !earlier.haveChecksFailed && hasSucceeded(earlier))
      )
        this.fail('only-failures-repeat', `${where} after a success`);
    }
    for (const cancel of run.cancels) this.#checkCancel(cancel, work);
    const takesHost = (name: string): boolean => JOBS[name]?.drain === true || JOBS[name]?.reboot === true;
    for (const { request } of host.scripts.running) {
      if (request.job === job || (takesHost(job) && takesHost(request.job)))
        this.fail('one-at-a-time', `${where} while the script of ${request.id} is running`);
    }
    this.#checkRollout(work);
    checkNewestWins(this, work);
    checkSuperseded(this, work);
    work.script = script;
    assert(sha256Hex(input) === inputDigest, "a script must receive the run's input");
    if (work.rules.drain) this.#checkDrained(work);
    // A forced resume need not know the latest term, so it can outdate a report from a higher term that was true when made.
    for (const [coordinator, report] of run.isForced ? [] : run.reports)
      this.checkReport(coordinator, report, this.#world.now);
  }

  checked(host: Host, havePassed: boolean, since: Millis): void {
    const history = this.#of(host);
    const work = history.disruptive as Work;
    if (!havePassed) work.haveChecksFailed = true;
    else if (hasScriptSucceeded(work) && host.passedAt >= since) {
      work.isVerified = true;
      if (work.rules.drain) history.mustStayDrained = false;
      if (work.rules.reboot) this.saw('successful reboot');
    }
  }

  targetReports(host: Host, id: string, state: TargetState): void {
    host.step(() => `${id} is ${state}`);
    if (state !== 'refused') this.#enters(this.#readWork(host, id) as Work, state);
  }

  #enters(work: Work, state: TargetState): void {
    const { host } = work;
    work.state = state;
    if (!work.rules.drain || !isResult(state)) return;
    if (isFailure(state) && mayHaveRun(work) && host.isDrainedByJob) {
      this.saw('failed host that stays drained');
      this.#of(host).mayStayDrained = true;
    }
    if (this.#of(host).disruptive === work) this.checkUndrained(host);
  }

  /** Records that a member has begun or continues to coordinate a run. */
  coordinates(host: Host, saved: SavedRun): void {
    const { run, targets, isForced, cancel } = saved;
    const { epoch, coordinator } = saved.term;
    checkBeginning(this, host, saved, this.#world.now);
    const history = this.runOf(run.plan.request.id);
    const { terms, knownSuccesses } = history;
    // `reeve restart` passes on a run that is not on disk yet. A power failure can still erase that run.
    const file = `coordinated-runs/${run.plan.request.id}.json`;
    if (terms.length === 0) history.isUnsaved = !host.base.machine.disk.durableFiles.has(file);
    if (terms.some((term) => term.epoch === epoch && term.coordinator === coordinator)) {
      this.saw('coordinator restored from disk');
      return;
    }
    if ((terms.at(-1)?.coordinator ?? coordinator) !== coordinator) this.saw('run resumed on another member');
    terms.push({ epoch, coordinator });
    for (const { node, state } of targets)
      if (state === 'succeeded') knownSuccesses.add(successKey({ epoch, coordinator }, node));
    if (isForced) this.saw(cancel === undefined ? 'forced resume' : 'cancel without the coordinator');
    history.isForced ||= isForced === true && cancel === undefined;
  }

  coordinatorReports(host: Host, report: Report): void {
    const {
      status: { id, state, targets, reason },
      term,
    } = report;
    const states = (): string => targets.map((each) => `${each.node}=${each.state}`).join(' ');
    host.step(
      () =>
        `coordinates ${id} in term ${term.epoch}.${term.fence ?? 0}: ${state} ${states()} ${reason ?? ''}`,
    );
    this.runOf(id).reports.set(host, report);
    this.checkReport(host, report, this.#world.now);
    checkBusyTarget(this, report);
    this.#readCatalog(host);
    for (const each of state === 'running' ? [] : targets)
      if (isResult(each.state)) this.saw(`result: ${each.state}`);
    if (reason?.includes('-max-failures')) this.saw('run stopped by its failure budget');
    if (reason?.includes('the later run')) this.saw('run stopped by a later run');
    for (const [otherId, { reports }] of state === 'running' ? this.runs : []) {
      for (const [other, { status }] of reports) {
        if (status.state === 'running' && otherId !== id) this.saw('two runs at once');
        else if (status.state === 'running' && other !== host) this.saw('two coordinators of one run');
      }
    }
  }

  /** `-min-healthy` is not checked against a host that a coordinator does not know, or considers unhealthy. */
  #readCatalog({ node }: Host): void {
    for (const [{ name, service = '' }, history] of this.#hosts) {
      const instance = node?.services.instances(service).find((each) => each.node === name);
      if (instance === undefined) history.hasLeftCluster = true;
      if (instance?.healthy !== true && history.health === 'always healthy') history.health = 'changing';
    }
  }

  /** @param readAt the time at which the reporter began to collect its information */
  checkReport(reporter: Host, { status: { id, state, targets }, term }: Report, readAt: Millis): void {
    for (const record of targets) {
      if (!isTrue(this.runOf(id), record, term, readAt) || (state === 'succeeded' && record.state !== state))
        this.fail(
          'true-results',
          `${reporter.name} reports ${id} as ${state} with ${JSON.stringify(record)}`,
        );
    }
  }

  /** Only a resume may start the job on a host after the coordinator has skipped that host, or has restarted. */
  #checkCancel({ status, term }: Report, work: Work): void {
    if (isSupersededBy(term, work.term) || isSupersededBy(work.term, term)) return;
    const state = status.targets.find(({ node }) => node === work.host.name)?.state ?? 'waiting';
    if (
      isBefore(term, work.term) ||
      (isResult(state) && isUntouched(state) && !this.runOf(status.id).hasLostState)
    )
      this.fail(
        'cancelled-run-starts-nothing',
        `${status.id} starts on ${work.host.name} after it was cancelled`,
      );
  }

  /** Checks a host that is not working on a drain job. */
  checkUndrained(host: Host): void {
    if (host.isDrainedByJob && !this.#of(host).mayStayDrained)
      this.fail('no-host-left-drained', `${host.name} is drained although no job has failed there`);
  }

  operatorSetsMaintenance(host: Host, on: boolean): void {
    this.healthChanges(host);
    if (on) return;
    const history = Object.assign(this.#of(host), {
      mustStayDrained: false,
      mayStayDrained: false,
      wasEndedByOperator: true,
    });
    if (history.disruptive !== undefined) history.disruptive.wasUndrainedByOperator = true;
  }

  /** The host's maintenance file has been lost or replaced with an older one. */
  losesMaintenance(host: Host): void {
    this.operatorSetsMaintenance(host, false);
    Object.assign(this.#of(host), { mayStayDrained: true, health: 'changing' });
  }

  losesRuns(host: Host): void {
    for (const run of this.runs.values()) run.hasLostState = true;
    for (const work of this.#worksOn(host)) work.isForgotten = true;
    for (const run of this.runs.values()) run.reports.delete(host);
  }

  balancerIsExcused(host: Host): void {
    const work = this.#of(host).disruptive;
    if (work !== undefined) work.isBalancerExcused = true;
  }

  healthChanges(host: Host): void {
    const history = this.#hosts.get(host);
    if (history !== undefined && (typeof history.health === 'string' || !host.isInMaintenance))
      history.health = 'changing';
  }

  /** A restart must keep everything. Any other exit may lose what the operator was told is not on disk. */
  agentExits(host: Host, isRestart: boolean): void {
    const history = this.#of(host);
    history.exitedAt = this.#world.now;
    history.mayStayDrained ||= !isRestart && history.wasEndedByOperator === true;
    for (const [id, run] of this.runs) {
      const isAtRisk =
        !isRestart && host.node?.stores.files.isPending(`coordinated-runs/${id}.json`) === true;
      const isLost = (status: RunStatus): boolean =>
        isAtRisk && status.coordinator === host.name && isUnsaved(status);
      const { status } = run.reports.get(host) ?? {};
      // A run that continues may try a target again that it has found unreachable.
      if (status && (['running', 'interrupted'].includes(status.state) || isLost(status)))
        run.reports.delete(host);
      run.cancels = run.cancels.filter((cancel) => !isLost(cancel.status));
    }
  }

  /** Must be called before the new agent process continues its runs. */
  agentStarts(host: Host): void {
    const { exitedAt = 0, bootedAt = -1 } = this.#of(host);
    for (const id of this.runs.keys()) {
      const work = this.#readWork(host, id);
      if (work?.storedState === 'running') work.interruptedAt ??= exitedAt;
      if (work !== undefined && bootedAt >= (work.interruptedAt ?? Infinity)) work.rebootedAt ??= bootedAt;
    }
  }

  agentHasStarted(host: Host): void {
    // The next process reports a result that has reached the disk, even if the last process has not seen the write end.
    for (const work of this.#worksOn(host))
      if (isResult(work.storedState) && !isResult(work.state) && !work.isForgotten)
        this.#enters(work, work.storedState);
    if (this.#of(host).mustStayDrained && !host.isDrainedByJob)
      this.fail('failed-host-stays-drained', `${host.name} is in service after its agent has started`);
  }

  boots(host: Host): void {
    this.#of(host).bootedAt = this.#world.now;
    for (const work of this.#worksOn(host)) if (mayHaveRun(work)) work.rebootedAt ??= this.#world.now;
  }

  leaves(host: Host): void {
    this.#of(host).hasLeftCluster = true;
    // A reboot job is expected to take its host out of the cluster.
    for (const work of this.#worksOn(host)) work.hasLeftCluster = !(work.rules.reboot && mayHaveRun(work));
  }

  /** Checks the window, the canary rule and the failure budget when a host begins to drain or to run the script. */
  #checkRollout(work: Work): void {
    const { request, rollout } = work.plan;
    const { works, isForced, hasLostState } = this.runOf(request.id);
    const wasCounted = occupiesSlot(work, this.#world.now);
    work.hasBegun = true;
    work.hasLeftCluster = false;
    if (wasCounted || isForced || hasLostState || rollout.batch === 0) return;
    const active = [...works.filter((other) => occupiesSlot(other, this.#world.now)), work];
    const ofRound = works.filter(({ plan }) => plan.request.round >= request.round);
    const names = namesOf(active);
    const problem = `${request.id} is active on ${names.join(', ')}`;
    if (names.length > rollout.batch) this.fail('window', `${problem}, but -batch is ${rollout.batch}`);
    if (names.length > 1 && !ofRound.some(hasSucceeded)) this.fail('canary', `${problem} before any success`);
    if (names.length > 1 && names.length === rollout.batch) this.saw('full window of several hosts');
    // A failure that the coordinator has not learned of yet still occupies a slot.
    const failed = ofRound.filter(hasFailed);
    if (
      failed.length > 0 &&
      namesOf([...active, ...failed]).length > rollout.batch + (rollout.maxFailures ?? Infinity)
    )
      this.fail('failure-budget', `${problem} after failures on ${namesOf(failed).join(', ')}`);
  }

  #checkMinHealthy({ host, plan: { request, rollout } }: Work): void {
    const { isForced, hasLostState } = this.runOf(request.id);
    if (isForced || hasLostState) return;
    const others = [...this.#hosts].filter(([other]) => other !== host && other.service === host.service);
    const minimum = rollout.minHealthy ?? +others.some(([, { hasLeftCluster }]) => !hasLeftCluster);
    const remaining = others.filter(([, { health }]) =>
      typeof health === 'string' ? health !== 'always unhealthy' : health.drainedBy !== request.id,
    ).length;
    if (remaining === minimum && minimum > 0) this.saw('drain that leaves exactly min-healthy');
    if (remaining < minimum)
      this.fail(
        'min-healthy',
        `${request.id} drains ${host.name} and leaves ${remaining} of ${minimum} instances`,
      );
  }

  #checkDrained({ host, rules, wasUndrainedByOperator, balancers, isBalancerExcused }: Work): void {
    const { balancer } = host.scene;
    this.#of(host).mustStayDrained = host.isDrainedByJob;
    if (wasUndrainedByOperator) return;
    // A drain does not wait for a balancer that had failed when the coordinator looked for balancers.
    const mustConfirm = balancers.includes(balancer.host.name) && !isBalancerExcused;
    const idleMs = this.#world.now - (balancer.excludedSince.get(host.name) ?? Infinity);
    if (mustConfirm) this.saw('drain that a balancer confirms');
    if (!host.isInMaintenance || (mustConfirm && idleMs < MIN_CLOCK_RATE * rules.drainWaitMs))
      this.fail('drained-before-job', `the script starts on ${host.name}, which may still receive requests`);
  }

  #of(host: Host): HostHistory {
    return this.#hosts.get(host) as HostHistory;
  }

  #worksOn(host: Host): Work[] {
    return [...this.runs.values()].flatMap(({ works }) => works.filter((work) => work.host === host));
  }

  #acceptedWork(host: Host, id: string): Work {
    const work = this.#readWork(host, id);
    assert(work !== undefined, 'a target must store a run before it works on the run');
    return work;
  }
}
