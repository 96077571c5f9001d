import type { Millis } from '../../base/machine.ts';
import { PROFILES, SWIM_DEFAULTS, type SwimProfile } from '../../swim/config.ts';
import { suspicionBounds } from '../../swim/members/suspicion-timeout.ts';
import { pushPullScale } from '../../swim/scaling.ts';
import { SimCluster } from '../cluster/cluster.ts';
import { capacityOf, type Plan, stepEnd } from '../plan/plan.ts';
import { Observer } from './observer.ts';
import { StepRunner } from './step-runner.ts';
import { TrafficMeter } from './traffic.ts';

/** The interval between node starts while the cluster forms. */
const START_EVERY_MS = 20;
/**
 * The pause between the cluster's formation and the first step. The pause lets pending join broadcasts
 * finish.
 */
const QUIET_MS = 10_000;
/** How long the simulation continues after all nodes have agreed. */
const TAIL_MS = 5_000;
/** How long a cluster is observed if no step affects its members. False positives are too rare to show in seconds. */
const STEADY_MS = 180_000;
/**
 * The virtual time that passes in each step of `advance`. This duration is also the sampling interval for
 * charts.
 */
const TICK_MS = 200;

export type Phase = 'forming' | 'quiet' | 'rehearsal' | 'calm' | 'over';

/**
 * A running simulation. A cluster forms, the plan's steps are applied, and the cluster converges. The caller advances
 * the simulation in increments. The result does not depend on the real time between those increments.
 */
export class Simulation {
  readonly plan: Plan;
  readonly cluster: SimCluster;
  readonly observer: Observer;
  readonly steps: StepRunner;
  /** Measures traffic from the time at which the plan's steps begin. */
  traffic: TrafficMeter | undefined;
  /** How long the cluster took to form. Undefined until the cluster has converged. */
  formedMs: Millis | undefined;
  /** The virtual time at which the plan's steps began. */
  zero: Millis | undefined;
  #phase: Phase = 'forming';
  /** The virtual time at which the current phase times out. */
  #until: Millis;
  /** The time when the final TAIL_MS period began, after the last convergence. */
  #tailFrom: Millis | undefined;

  constructor(plan: Plan) {
    this.plan = plan;
    const capacity = capacityOf(plan);
    this.cluster = new SimCluster({
      seed: plan.seed,
      config: plan.config,
    });
    this.observer = new Observer(this.cluster, capacity, suspicionBounds(timingsOf(plan), capacity).maxMs);
    this.steps = new StepRunner(plan, this.cluster, this.observer);
    this.cluster.watch({
      started: (node) => {
        if (node.startCount === 1) this.traffic?.add(node, this.now);
      },
    });
    this.#until = plan.nodes * START_EVERY_MS + maxSettleMs(plan);
    for (let i = 0; i < plan.nodes; i += 1) {
      this.cluster.world.after(i * START_EVERY_MS, () => this.steps.arrive());
    }
  }

  get phase(): Phase {
    return this.#phase;
  }

  get now(): Millis {
    return this.cluster.world.now;
  }

  /**
   * The virtual time after which the run only waits for convergence. Until the plan's steps begin, this time is an
   * estimate.
   */
  get expectedEnd(): Millis {
    const { plan } = this;
    const zero = this.zero ?? plan.nodes * START_EVERY_MS + 2 * QUIET_MS;
    return zero + (plan.durationMs ?? observedMs(plan) + TAIL_MS);
  }

  /** Advances virtual time a little. Returns false when the simulation is over. */
  advance(): boolean {
    if (this.#phase === 'over') return false;
    this.cluster.world.run(TICK_MS);
    this.observer.sample();
    this.traffic?.sample(this.now);
    this.#next();
    return true;
  }

  #next(): void {
    const { now, plan } = this;
    const isAgreed = this.observer.views.isAgreed;
    switch (this.#phase) {
      case 'forming': {
        const isComplete = this.observer.views.runningCount === plan.nodes && isAgreed;
        if (!isComplete && now < this.#until) return;
        if (isComplete) this.formedMs = this.observer.agreedAt ?? now;
        this.#enter('quiet', now + QUIET_MS);
        return;
      }
      case 'quiet':
        if (now >= this.#until) this.#begin();
        return;
      case 'rehearsal':
        if (now < this.#until) return;
        if (plan.durationMs === undefined) this.#enter('calm', now + maxSettleMs(plan));
        else this.#phase = 'over';
        return;
      case 'calm':
        this.#tailFrom = isAgreed ? (this.#tailFrom ?? now) : undefined;
        if (now >= this.#until || (this.#tailFrom !== undefined && now >= this.#tailFrom + TAIL_MS)) {
          this.#phase = 'over';
        }
        return;
      case 'over':
        return;
    }
  }

  #begin(): void {
    const { now, plan } = this;
    this.zero = now;
    this.traffic = new TrafficMeter(now);
    for (const node of this.cluster.nodes) this.traffic.add(node, now);
    this.steps.schedule();
    this.#enter('rehearsal', now + (plan.durationMs ?? observedMs(plan)));
  }

  #enter(phase: Phase, until: Millis): void {
    this.#phase = phase;
    this.#until = until;
  }
}

export function timingsOf(plan: Plan): SwimProfile {
  return { ...PROFILES[plan.config.profile ?? 'lan'], ...SWIM_DEFAULTS, ...plan.config.swim };
}

/** Returns how long a plan without a duration runs before the simulation waits for convergence. */
function observedMs({ steps }: Plan): Millis {
  const isSteady = steps.every(({ action }) => action.type === 'event' || action.type === 'weather');
  return Math.max(isSteady ? STEADY_MS : 0, ...steps.map(stepEnd));
}

/**
 * Returns how long the simulation waits for convergence. The wait is long enough for nodes to detect dead members and
 * to reconnect after partitions. The wait also allows a few push/pulls, which repair any state that gossip
 * missed.
 */
function maxSettleMs(plan: Plan): Millis {
  const timings = timingsOf(plan);
  const capacity = capacityOf(plan);
  return (
    60_000 +
    3 * timings.tcpTimeoutMs +
    2 * suspicionBounds(timings, capacity).maxMs +
    20 * timings.probeIntervalMs +
    4 * timings.pushPullIntervalMs * pushPullScale(capacity)
  );
}
