import { dutyTags } from '../../api/duties.ts';
import type { Millis } from '../../base/machine.ts';
import type { ClusterFacts } from '../../policy/governor-types.ts';
import { type RecentlySeen, RecentMembers } from '../../policy/recent-members.ts';
import { Duty, type ViewConfidence } from './duty.ts';
import type { ClusterState, DutyRule } from './ownership.ts';

/** How long a member counts as part of the cluster after it was last alive, unless it left in good order. */
const QUORUM_WINDOW_MS: Millis = 3_600_000;
/** Without a state exchange for this long, a node takes what it sees for the cluster. */
const MAX_SYNC_WAIT_MS: Millis = 30_000;
/** For so many graces after a failure more of them are looked for: by then whoever would be next had its turn. */
const SWEEP_GRACES = 3;
/** How often `evaluate` wants to be called, and also at every change of a member. */
export const POLL_INTERVAL_MS: Millis = 1_000;

/** What one look goes by. */
export interface ClusterView extends ClusterFacts {
  readonly self: string;
  /** The wall clock in milliseconds. */
  readonly wall: Millis;
}

/** What the next run of an agent should know. */
export interface DutyState {
  /** Duties that this node owns or claims, with their epochs. */
  readonly held: ReadonlyMap<string, number>;
  readonly seen: RecentlySeen;
}

/** All duties of one node. It has no timer and runs nothing: its host looks, announces the tags, and tells the programs. */
export class Duties {
  readonly #duties = new Map<string, Duty>();
  readonly #recentMembers = new RecentMembers();
  /** Members that do not answer, as of the last look. */
  #absent: ReadonlySet<string> = new Set();
  /** Members that failed, by name, with when that was first seen; the latest last. */
  readonly #failed = new Map<string, Millis>();
  #clusterState: ClusterState | undefined;
  #isAlone = false;
  #settledAt: Millis | undefined;
  /** Nothing ran here for long, and there was no word of the others since. */
  #hasSlept = false;
  /** When this node began to wait for word of the others, and how many exchanges there had been. */
  #awaitingSyncSince: Millis;
  #exchangesBefore = 0;

  constructor(now: Millis, rules: readonly DutyRule[], savedState?: DutyState) {
    this.#awaitingSyncSince = now;
    this.#recentMembers.restore(now, savedState?.seen ?? []);
    for (const rule of rules)
      this.#duties.set(rule.name, new Duty(rule, now, savedState?.held.get(rule.name)));
  }

  /** In the order of the configuration; those taken out of it stay until their programs have been told. */
  get all(): readonly Duty[] {
    return [...this.#duties.values()];
  }

  get(name: string): Duty | undefined {
    return this.#duties.get(name);
  }

  /** What this node announces about its duties. */
  get tags(): ReadonlyMap<string, string> {
    // Others need not wait for a node that has to look around first.
    const offered = this.#hasSlept ? [] : this.all.filter((duty) => !duty.isRetired);
    return dutyTags(new Map(offered.map(({ rule }) => [rule.name, rule.weight])), this.#held);
  }

  savedState(now: Millis): DutyState {
    return { held: this.#held, seen: this.#recentMembers.recentlySeen(now) };
  }

  /** Takes a changed configuration. */
  configure(now: Millis, rules: readonly DutyRule[]): void {
    for (const duty of this.all) {
      const rule = rules.find(({ name }) => name === duty.rule.name);
      if (rule === undefined) duty.retire('it is no longer configured');
    }
    for (const rule of rules) {
      const known = this.#duties.get(rule.name);
      if (known === undefined) this.#duties.set(rule.name, new Duty(rule, now));
      else known.configure(rule);
    }
  }

  /** The node ends, or leaves: everything is given up. */
  retire(why: string): void {
    for (const duty of this.all) duty.retire(why);
  }

  /** Looks at the cluster as it is now. Afterwards tags and news of each duty may be others. */
  evaluate(now: Millis, view: ClusterView): void {
    const { self, wall, members } = view;
    const before = this.#clusterState;
    // A machine that was suspended may have stopped one of its clocks.
    const sleptMs = before === undefined ? 0 : Math.max(now - before.now, wall - before.wall);
    this.#recordFailures(now, view);
    this.#absent = this.#sweep(now, view);
    const suspects = new Set([...view.suspects, ...this.#absent]);
    const cluster = this.#recentMembers.observe(now, { ...view, suspects }, QUORUM_WINDOW_MS);
    const failedAt = (name: string): Millis | undefined => this.#failed.get(name);
    this.#clusterState = { now, wall, self, members, cluster, failedAt };
    this.#isAlone = view.nobodyToJoin && cluster.largest <= 1;
    if (this.all.some(({ rule }) => sleptMs >= rule.graceMs)) this.#awaitSync(now, view);
    this.#settle(now, view);
    const confidence = this.#viewConfidence(sleptMs);
    for (const [name, duty] of this.#duties) {
      duty.evaluate(this.#clusterState, confidence);
      if (duty.isOver) this.#duties.delete(name);
    }
  }

  /** Takes a duty over by hand; a text says why that cannot be. */
  take(name: string): string | undefined {
    const duty = this.#duties.get(name);
    if (duty === undefined || duty.isRetired) return `this agent does not offer '${name}'`;
    if (this.#clusterState === undefined) return 'this agent has just started';
    return duty.take(this.#clusterState, this.#viewConfidence(0));
  }

  get #held(): ReadonlyMap<string, number> {
    return new Map(this.all.flatMap(({ rule, epoch }) => (epoch === 0 ? [] : [[rule.name, epoch] as const])));
  }

  #viewConfidence(sleptMs: Millis): ViewConfidence {
    return { settledAt: this.#settledAt, isAlone: this.#isAlone, sleptMs };
  }

  #settle(now: Millis, { exchanges }: ClusterView): void {
    if (this.#settledAt !== undefined) return;
    const isInTouch = exchanges > this.#exchangesBefore || this.#isAlone;
    if (!isInTouch && now - this.#awaitingSyncSince < MAX_SYNC_WAIT_MS) return;
    this.#settledAt = now;
    this.#hasSlept = false;
  }

  /** What this node knew may be long past: it waits for word of the others, as after its start. */
  #awaitSync(now: Millis, { exchanges }: ClusterView): void {
    this.#settledAt = undefined;
    this.#hasSlept = true;
    this.#awaitingSyncSince = now;
    this.#exchangesBefore = exchanges;
  }

  /** Where somebody is missing, many may be. Whoever needs a quorum must know that before others act. */
  #sweep(now: Millis, { self, members, suspects, reachability }: ClusterView): ReadonlySet<string> {
    const isAnyMemberMissing = suspects.size > 0 || this.#absent.size > 0;
    const failedAt = [...this.#failed.values()].at(-1) ?? Number.NEGATIVE_INFINITY;
    const isNeeded = ({ needsQuorum, rule }: Duty): boolean =>
      needsQuorum && (isAnyMemberMissing || now - failedAt <= SWEEP_GRACES * rule.graceMs);
    return this.all.some(isNeeded) ? reachability.sweep(now, self, members) : new Set();
  }

  #recordFailures(now: Millis, { members }: ClusterView): void {
    const failed = new Set(members.filter(({ status }) => status === 'failed').map(({ name }) => name));
    for (const name of failed) if (!this.#failed.has(name)) this.#failed.set(name, now);
    for (const name of this.#failed.keys()) if (!failed.has(name)) this.#failed.delete(name);
  }
}
