import { Counters } from '../base/counters.ts';
import type { Millis } from '../base/machine.ts';
import { Baseline } from './baseline.ts';
import { retryBackoff } from './config.ts';
import { Debounce } from './debounce.ts';
import { nodeOf } from './entries.ts';
import type {
  Action,
  ActionReason,
  ClusterFacts,
  GovernorOptions,
  GovernorStatus,
  GuardState,
} from './governor-types.ts';
import { type Hold, holdsOf, isSettling, Removals } from './guards.ts';
import { HoldCooldown } from './hold-cooldown.ts';
import { Missing } from './missing.ts';
import { type ClusterSize, RecentMembers } from './recent-members.ts';
import { SettingsInput } from './settings-input.ts';
import { splayOf } from './splay.ts';
import { changeBetween, isUnchanged, type View } from './view.ts';
import { ViewBuilder } from './view-builder.ts';

/**
 * The interval at which guards are evaluated again while a guard blocks an action. Polling is needed because
 * no event marks the end of a guard's time window.
 */
const HOLD_CHECK_MS: Millis = 1_000;
/**
 * The interval at which the governor checks whether the reachability sweep has finished. The sweep pings all members,
 * and the removal of a member must wait for the result.
 */
const ANSWERS_CHECK_MS: Millis = 100;

const NO_VIEW: View = { members: [], generation: 0, leftOut: [] };

/**
 * Decides when a handler or renderer acts, and which view it acts on. The governor applies the filter, flap damping,
 * debounce, splay, guards, retries and resync. The governor has no timers or side effects. `GovernorLoop`
 * calls the governor, performs the requested actions and reports their results.
 */
export class Governor {
  readonly settings = new SettingsInput();
  readonly #startedAt: Millis;
  readonly #recentMembers = new RecentMembers();
  readonly #baseline: Baseline;
  readonly #builder: ViewBuilder;
  readonly #removals = new Removals();
  readonly #missing = new Missing();
  readonly #debounce = new Debounce();
  readonly #cooldown = new HoldCooldown();
  readonly #counters = new Counters();
  #options: GovernorOptions;
  #facts: ClusterFacts | undefined;
  #cluster: ClusterSize = { alive: 0, suspected: 0, failed: 0, silent: false, largest: 0 };
  #view = NO_VIEW;
  /** `#self` is the current value of `BuiltView.context`. `#appliedSelf` is the value at the time of the last action. */
  #self = '';
  #appliedSelf = '';
  #hasContent = false;
  #isSettled = false;
  #urgent: ActionReason | undefined = 'start';
  #isAskedFor = false;
  #running: Action | undefined;
  #runningSelf = '';
  #failures = 0;
  #retryAt: Millis = Number.POSITIVE_INFINITY;
  #resyncAt: Millis = Number.POSITIVE_INFINITY;
  #holds: readonly Hold[] = [];
  #heldSince: Millis | undefined;

  /** Starts the `settle` timeout at `now`. `savedState` is the state that this agent saved before it restarted. */
  constructor(now: Millis, options: GovernorOptions, savedState?: GuardState) {
    this.#startedAt = now;
    this.#options = options;
    // Ignore a saved view that is older than the quorum window. Such a view is too old to show which members are
    // missing now.
    const isRecent = savedState !== undefined && savedState.agoMs <= options.guards.quorumWindowMs;
    this.#baseline = new Baseline(isRecent ? savedState : undefined);
    this.#builder = new ViewBuilder(this.#baseline, this.#counters);
    this.#recentMembers.restore(now, savedState?.seen ?? []);
  }

  /**
   * Returns the state that this agent needs after a restart. Returns undefined if no action has succeeded since the
   * agent started.
   */
  savedState(now: Millis): GuardState | undefined {
    const { entries, nodes, instances } = this.#baseline;
    if (entries === undefined) return undefined;
    const seen = this.#recentMembers.recentlySeen(now);
    return { applied: nodes, ...(instances.length > 0 && { instances }), seen, agoMs: 0 };
  }

  /**
   * The counters `acted`, `failed`, `approved`, `held` and `held:GUARD`, measured since the governor started.
   * Each hold is counted once.
   */
  get counters(): ReadonlyMap<string, number> {
    return this.#counters.values;
  }

  get status(): GovernorStatus {
    const isHeld = this.#holds.length > 0;
    const { damped, serviceGuards } = this.#builder;
    const removed = isHeld ? this.#removedBy(this.#view) : [];
    const kept = [...removed, ...serviceGuards.kept.map(({ name }) => name)];
    return {
      state: this.#state(),
      view: this.#view,
      damped: [...damped],
      holds: isHeld ? this.#holds : serviceGuards.holds,
      heldSince: this.#heldSince ?? serviceGuards.heldSince,
      kept: isSettling(this.#holds) ? [] : kept,
    };
  }

  /** Records whether an earlier run left content that an empty view would erase. */
  foundContent(hasContent: boolean): void {
    this.#hasContent = hasContent;
  }

  /** Updates the governor with the current state of the cluster. The call is cheap if nothing has changed. */
  observe(now: Millis, seen: ClusterFacts): void {
    const { guards, self } = this.#options;
    const facts = this.#missing.observe(now, seen, self, guards);
    this.#facts = facts;
    // A node with no addresses to join is the whole cluster and therefore never waits for a first push/pull.
    this.#isSettled ||= facts.exchanges > 0 || facts.nobodyToJoin;
    this.#cluster = this.#recentMembers.observe(now, facts, guards.quorumWindowMs);
    const mode = { isSynced: this.#isSettled, isApproved: this.#urgent === 'approve' };
    const { context, ...built } = this.#builder.build(now, facts, this.#options, mode);
    const isSame = context === this.#self && isUnchanged(changeBetween(this.#view.members, built.members));
    const hasNewMembers = this.#view === NO_VIEW || !isSame;
    const isNew = this.settings.observe(facts.settings, this.#options.settings) || hasNewMembers;
    this.#self = context;
    this.#view = { ...built, settings: this.settings.current, generation: this.#view.generation + +isNew };
    if (hasNewMembers) this.#cooldown.changed(now);
    if (isNew) this.#schedule(now);
  }

  /**
   * Returns the action that is due at `now`, or undefined if no action is due. No further action is returned until
   * `settled` is called.
   */
  tick(now: Millis): Action | undefined {
    if (this.#running !== undefined || this.#facts === undefined) return undefined;
    const reason = this.#dueReason(now);
    if (reason !== undefined && this.#awaitsAnswers()) return undefined;
    if (reason === undefined) {
      // A new change restarts the debounce timer. If a guard is blocking the action, the action stays blocked.
      if (!Number.isFinite(this.#changeAt())) this.#release();
      return undefined;
    }
    if (reason === 'approve') this.#counters.add('approved');
    else if (this.#isHeld(now, this.#facts)) return this.#settingsAction(now);
    this.#release();
    this.#urgent = undefined;
    this.#isAskedFor = false;
    this.#retryAt = Number.POSITIVE_INFINITY;
    this.#resyncAt = Number.POSITIVE_INFINITY;
    this.#debounce.clear();
    this.#running = {
      reason,
      view: this.#view,
      change: changeBetween(this.#baseline.entries ?? [], this.#view.members),
      selfChanged: this.#self !== this.#appliedSelf,
      settingsChanged: !this.settings.isApplied,
      attempt: reason === 'retry' ? this.#failures + 1 : 1,
    };
    this.#runningSelf = this.#self;
    this.settings.attempted = this.settings.current;
    return this.#running;
  }

  /** Starts an action that applies changed settings during a hold, if such an action is due. */
  #settingsAction(now: Millis): Action | undefined {
    this.#running = this.settings.actionDuringHold(this.#view, now >= this.#retryAt, this.#failures);
    if (this.#running === undefined) return undefined;
    this.#runningSelf = this.#appliedSelf;
    this.#retryAt = Number.POSITIVE_INFINITY;
    return this.#running;
  }

  /**
   * Reports the result of an action. If the action succeeded, its view becomes the baseline for later changes. If the
   * action failed, the action is retried.
   */
  settled(now: Millis, ok: boolean): void {
    const action = this.#running;
    if (action === undefined) return;
    this.#running = undefined;
    const { resyncMs, retry } = this.#options;
    // Keep a resync that was requested during the action.
    if (resyncMs > 0) this.#resyncAt = Math.min(this.#resyncAt, now + resyncMs);
    if (!ok) {
      this.#failures += 1;
      this.#counters.add('failed');
      this.#retryAt = now + retryBackoff(retry, this.#failures);
      return;
    }
    this.#failures = 0;
    this.#counters.add('acted');
    const removed = this.#removedBy(action.view);
    const countsMembers = !this.#baseline.comparesInstances(this.#options);
    this.#builder.applied(now, action.view, this.#options);
    this.#appliedSelf = this.#runningSelf;
    this.settings.appliedView = action.view;
    this.#hasContent = action.view.members.length > 0;
    if (countsMembers) this.#removals.record(now, removed, this.#baseline.nodes);
    // Changes that arrived during the action were compared with the old view. Compare those changes with the new view
    // now.
    this.#schedule(now);
  }

  /**
   * Requests an action even if the view is unchanged. Call this method after a configuration change or a user request.
   *
   * @param isAskedFor true if a user is waiting, in which case the action does not wait for the reachability sweep
   */
  reload(options: GovernorOptions = this.#options, isAskedFor = false): void {
    // If the guard configuration changed, cancel the cooldown. The cooldown belongs to a hold that the old guards caused.
    if (JSON.stringify(options.guards) !== JSON.stringify(this.#options.guards)) {
      this.#cooldown.clear();
      this.#builder.serviceGuards.release();
    }
    this.#options = options;
    this.#urgent ??= 'reload';
    this.#isAskedFor ||= isAskedFor;
  }

  /** Applies the unchanged view again now, because another program may have undone the last action. */
  resync(now: Millis): void {
    this.#resyncAt = now;
  }

  /**
   * Overrides the guards for one action. The override applies to the view that is current when the action runs. Returns
   * false if there is no hold.
   */
  approve(): boolean {
    if (this.status.holds.length === 0) return false;
    this.#urgent = 'approve';
    return true;
  }

  /** When to call `observe` and `tick` next; `Infinity` while an action runs or nothing is scheduled. */
  nextDeadline(now: Millis): Millis {
    if (this.#running !== undefined || this.#facts === undefined) return Number.POSITIVE_INFINITY;
    const isPolling = this.#builder.serviceGuards.holds.length > 0;
    const reuse = Math.min(this.#builder.reuseAt(this.#options), isPolling ? now + HOLD_CHECK_MS : Infinity);
    if (this.#holds.length > 0 && this.#urgent !== 'approve') return Math.min(now + HOLD_CHECK_MS, reuse);
    const due = Math.min(this.#retryAt, this.#changeAt(), this.#resyncAt, reuse);
    const next = this.#urgent === undefined ? due : now;
    return next <= now && this.#awaitsAnswers() ? now + ANSWERS_CHECK_MS : next;
  }

  /** True if a member's removal must wait until pings have shown whether other members are unreachable too. */
  #awaitsAnswers(): boolean {
    if (this.#isAskedFor || this.#urgent === 'approve') return false;
    return this.#missing.isOpen && this.#removedBy(this.#view).length > 0;
  }

  #changeAt(): Millis {
    const { self, name, splayMs, wait } = this.#options;
    return this.#debounce.due(wait, splayOf(self, name, splayMs));
  }

  #dueReason(now: Millis): ActionReason | undefined {
    if (this.#urgent !== undefined) return this.#urgent;
    if (this.#changeAt() <= now) return 'change';
    if (this.#retryAt <= now) return 'retry';
    return this.#resyncAt <= now ? 'resync' : undefined;
  }

  #isHeld(now: Millis, facts: ClusterFacts): boolean {
    const { guards } = this.#options;
    // `ServiceGuards` has already applied `max_removed` to service instances.
    const removed = this.#baseline.comparesInstances(this.#options) ? [] : this.#removedBy(this.#view);
    const present = new Set(this.#view.members.map(nodeOf));
    const suspected = [...present].filter((name) => facts.suspects.has(name)).length;
    for (const name of removed) present.add(name);
    const found = holdsOf(guards, {
      now,
      startedAt: this.#startedAt,
      synced: this.#isSettled,
      nobodyToJoin: facts.nobodyToJoin,
      unfetched: this.#builder.unfetched,
      awaitsSettings: this.settings.isAwaited,
      cluster: this.#cluster,
      size: this.#view.members.length,
      failing: this.#builder.failing,
      hasContent: this.#hasContent && !this.#builder.mayBeEmpty,
      appliedSize: this.#baseline.nodes.length,
      removedNow: removed.length,
      suspected,
      removedLately: this.#removals.within(now, guards.removedWindowMs, present),
    });
    const holds = this.#withCooldown(now, facts, found);
    for (const { guard } of holds) {
      if (this.#holds.every((known) => known.guard !== guard)) this.#counters.add(`held:${guard}`);
    }
    if (holds.length > 0 && this.#holds.length === 0) {
      this.#counters.add('held');
      this.#heldSince = now;
    }
    this.#holds = holds;
    return holds.length > 0;
  }

  #withCooldown(now: Millis, { exchanges }: ClusterFacts, found: readonly Hold[]): readonly Hold[] {
    if (found.length > 0) {
      // A cooldown is needed only if an earlier view exists, because otherwise no member can be missing.
      if (this.#baseline.entries !== undefined || this.#baseline.nodes.length > 0)
        this.#cooldown.held(found, exchanges);
      return isSettling(found) ? found.slice(0, 1) : found;
    }
    // Check whether all members are back. After a restart, only the names in the last view are known.
    const isBack =
      this.#baseline.entries === undefined ? this.#removedBy(this.#view).length === 0 : this.#isApplied();
    const { wait } = this.#options;
    return isBack ? [] : this.#cooldown.holds(now, { exchanges, isAlone: this.#cluster.alive <= 1, wait });
  }

  #removedBy(view: View): readonly string[] {
    return this.#builder.removedBy(view, this.#options);
  }

  /** Starts or extends the debounce time if the view differs from the applied view. */
  #schedule(now: Millis): void {
    const { removed } = changeBetween(this.#baseline.entries ?? [], this.#view.members);
    if (this.#isApplied() && this.settings.isApplied) this.#debounce.clear();
    else this.#debounce.touch(now, removed.length > 0);
  }

  #release(): void {
    this.#cooldown.clear();
    this.#holds = [];
    this.#heldSince = undefined;
  }

  #isApplied(): boolean {
    const { entries } = this.#baseline;
    if (entries === undefined || this.#self !== this.#appliedSelf) return false;
    return isUnchanged(changeBetween(entries, this.#view.members));
  }

  #state(): GovernorStatus['state'] {
    if (this.#running !== undefined) return 'running';
    if (this.#holds.length > 0) return 'held';
    if (Number.isFinite(this.#retryAt)) return 'retrying';
    if (this.#baseline.entries === undefined) return 'starting';
    if (Number.isFinite(this.#changeAt())) return 'waiting';
    return this.#builder.serviceGuards.holds.length > 0 ? 'held' : 'idle';
  }
}
