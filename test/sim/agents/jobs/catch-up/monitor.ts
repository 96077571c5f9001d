import { type CurrentRun, currentRun } from '../../../../../src/api/current-run.ts';
import type { JobPlan } from '../../../../../src/api/jobs.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import { isAttempt, takesTurns } from '../../../../../src/features/jobs/core/catch-up/precedence.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import type { Stage, Violation } from '../../stage.ts';
import { originOf, releaseOf, type WebHost } from './web-host.ts';

type Invariant =
  /** Every host ends in service on the current run, unless a later run of an operator has changed it. */
  | 'ends-on-current-run'
  /** No host goes back from a current run to a run that it has replaced, and neither does the cluster. */
  | 'withdrawn-stays-withdrawn'
  /** A host enters service after a boot only with the run that all other hosts knew as current, or a later one. */
  | 'boots-without-stale-release'
  /** A host that catches up leaves service only while another host serves. */
  | 'spares-last-server';

/** The situations that the simulation must produce, because its invariants would otherwise hold trivially. */
export const SITUATIONS = [
  'attempt in service',
  'attempt in maintenance',
  'boot with a missed run',
  'boot with several missed runs',
  'withdrawn current run',
  'rollback of a failing canary',
] as const;

/** The time that members may need to notice a fault. */
const NOTICE_MS: Millis = 15_000;

const orderOf = (plan: JobPlan | undefined): number => plan?.catchUp?.order ?? 0;

/** Checks the invariants of `catch_up` (docs/protocol/catch-up.md). */
export class Monitor {
  readonly #stage: Stage;
  readonly #webs: readonly WebHost[];
  readonly #jobs: readonly string[];
  /** The current runs by job, as each host's agent has last known them. */
  readonly #views = new Map<Host, ReadonlyMap<string, CurrentRun | undefined>>();
  readonly #everCurrent = new Set<string>();
  /** For each run, the runs that an operator has installed over it on some host. */
  readonly #replacedBy = new Map<string, Set<string>>();
  /** For each host that has booted and is not in service yet, the order that it needs of each job. */
  readonly #due = new Map<WebHost, readonly number[]>();
  readonly #serving = new Set<WebHost>();
  /** Until this time, a host may wrongly believe that another host serves. */
  #unsureUntil: Millis = 0;

  constructor(stage: Stage, webs: readonly WebHost[], jobs: readonly string[]) {
    this.#stage = stage;
    this.#webs = webs;
    this.#jobs = jobs;
  }

  saw(situation: (typeof SITUATIONS)[number]): void {
    this.#stage.count(`catch-up: ${situation}`);
  }

  currentOn(host: Host, job: string): CurrentRun | undefined {
    return this.#views.get(host)?.get(job);
  }

  hostIsLost(): void {
    this.#unsureUntil = this.#stage.world.now + NOTICE_MS;
  }

  forget(host: Host): void {
    this.#views.delete(host);
  }

  agentStarts({ host, features }: Agent): void {
    const read = (): void => {
      const runs = this.#jobs.map((job) => [job, currentRun(features.clusterSettings.values, job)] as const);
      this.#views.set(host, new Map(runs));
      for (const [, run] of runs) if (run !== undefined) this.#everCurrent.add(run.id);
    };
    features.clusterSettings.onChange(read);
    read();
    const web = this.#webs.find(({ base }) => base === host);
    if (web !== undefined && !features.host.stores.isRestarted) this.#boots(web);
  }

  scriptStarts(web: WebHost, plan: JobPlan): void {
    const before = web.installed.get(plan.request.job);
    if (isAttempt(plan)) this.saw(takesTurns(plan) ? 'attempt in service' : 'attempt in maintenance');
    if (before === undefined || originOf(before) === originOf(plan)) return;
    if (this.#isWithdrawn(originOf(plan), originOf(before)))
      this.#fail(
        'withdrawn-stays-withdrawn',
        `${web.name} goes from ${originOf(before)} to ${originOf(plan)}`,
      );
    if (isAttempt(plan)) return;
    const replacers = this.#replacedBy.get(originOf(before)) ?? new Set();
    this.#replacedBy.set(originOf(before), replacers.add(originOf(plan)));
    if (this.#everCurrent.has(originOf(before))) this.saw('withdrawn current run');
  }

  check(): void {
    for (const web of this.#webs) {
      const { isInService } = web;
      if (isInService && this.#due.has(web)) this.#entersService(web);
      if (isInService && web.isWorking) this.#serving.add(web);
      else if (this.#serving.delete(web) && this.#serving.size === 0) this.#lastServerLeaves(web);
    }
  }

  unsettled(): Violation | undefined {
    for (const job of this.#jobs) {
      const runs = this.#stage.hosts.map((host) => this.currentOn(host, job));
      const [current] = runs;
      if (runs.some((run) => run?.id !== current?.id))
        return { check: 'ends-on-current-run', text: `the members disagree on the current run of ${job}` };
      if (current === undefined) continue;
      if (this.#isWithdrawn(current.id, ...(this.#replacedBy.get(current.id) ?? [])))
        return { check: 'withdrawn-stays-withdrawn', text: `${current.id} is the current run again` };
      const behind = this.#webs.find((web) => this.#mustCatchUp(web, job, current));
      if (behind !== undefined)
        return { check: 'ends-on-current-run', text: `${behind.name} does not serve ${current.args}` };
    }
    return undefined;
  }

  #mustCatchUp(web: WebHost, job: string, current: CurrentRun): boolean {
    const isChangedLater = (each: string): boolean =>
      orderOf(web.started.get(each)) > (this.currentOn(web.base, each)?.order ?? 0);
    const isLastServer = this.#serving.size === 1 && this.#serving.has(web);
    if (this.#jobs.some(isChangedLater) || isLastServer) return false;
    const installed = web.installed.get(job);
    return installed === undefined || releaseOf(installed) !== current.args[0] || !web.isInService;
  }

  /** True if one of the `replacers` has been installed over the run, and has become the current run. */
  #isWithdrawn(id: string, ...replacers: string[]): boolean {
    return replacers.some((other) => this.#everCurrent.has(other) && this.#replacedBy.get(id)?.has(other));
  }

  #boots(web: WebHost): void {
    const others = this.#stage.hosts.filter((host) => host !== web.base);
    const due = this.#jobs.map((job) =>
      Math.min(...others.map((host) => this.currentOn(host, job)?.order ?? 0)),
    );
    this.#due.set(web, due);
    const { length } = this.#staleJobs(web);
    if (length > 0) this.saw(length > 1 ? 'boot with several missed runs' : 'boot with a missed run');
  }

  #staleJobs(web: WebHost): string[] {
    return this.#jobs.filter((job, at) => orderOf(web.installed.get(job)) < (this.#due.get(web)?.[at] ?? 0));
  }

  #entersService(web: WebHost): void {
    const stale = this.#staleJobs(web);
    this.#due.delete(web);
    if (stale.length > 0) this.#fail('boots-without-stale-release', `${web.name} serves an old ${stale}`);
  }

  #lastServerLeaves(web: WebHost): void {
    const id = web.agent?.features.target.drainingRun();
    const plan = id === undefined ? undefined : web.planOf(id);
    if (plan !== undefined && isAttempt(plan) && this.#stage.world.now > this.#unsureUntil)
      this.#fail('spares-last-server', `${web.name} drains in ${id}, but no other host serves`);
  }

  #fail(invariant: Invariant, text: string): void {
    this.#stage.fail(invariant, text);
  }
}
