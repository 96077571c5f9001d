import { backoffMs } from '../base/backoff.ts';
import { Counters } from '../base/counters.ts';
import type { Millis } from '../base/machine.ts';
import { seededRandom } from '../base/random.ts';
import { byName } from '../base/text.ts';
import { Debounce } from './debounce.ts';
import { placeOf, serviceOf, type ViewEntry, withoutServicesTag } from './entries.ts';
import { FlapDamping } from './flaps.ts';
import { GuardEvaluator, NOTHING_KEPT, type Verdict } from './guard-evaluator.ts';
import { isBlocking } from './guards.ts';
import { Missing } from './missing.ts';
import { type Outage, Outages } from './outages.ts';
import { SettingsInput } from './settings-input.ts';
import { Settle } from './settle.ts';
import type {
  Action,
  ActionReason,
  ClusterFacts,
  GuardState,
  SchedulerOptions,
  SchedulerStatus,
} from './types.ts';
import {
  changeBetween,
  fingerprint,
  isUnchanged,
  type KnownCandidates,
  type Selection,
  select,
  type View,
} from './view.ts';

/**
 * The interval at which guards are evaluated again during a hold. Polling is needed because
 * no event marks the end of a guard's time window.
 */
const HOLD_CHECK_MS: Millis = 1_000;
/** The interval at which the scheduler checks for the answers to the pings that a removal waits for. */
const ANSWERS_CHECK_MS: Millis = 100;

const NO_VIEW: View = { members: [], generation: 0, leftOut: [] };

/**
 * Decides when a handler or renderer acts, and which view it acts on. The scheduler applies the filter, flap damping,
 * debounce, splay, guards, retries and resync. The scheduler has no timers or side effects. `SchedulerLoop`
 * calls the scheduler, performs the requested actions and reports their results.
 */
export class UpdateScheduler {
  readonly settings = new SettingsInput();
  readonly #settle: Settle;
  readonly #evaluator: GuardEvaluator;
  readonly #flaps = new FlapDamping();
  readonly #missing = new Missing();
  readonly #outages = new Outages();
  readonly #debounce = new Debounce();
  readonly #counters = new Counters();
  #options: SchedulerOptions;
  #candidates: KnownCandidates = new WeakMap();
  #view = NO_VIEW;
  #damped: ReadonlySet<string> = new Set();
  /** The entries of the last successful action. Undefined until an action has succeeded since the agent started. */
  #applied: readonly ViewEntry[] | undefined;
  /** `#self` is the current result of `contextOf`. `#appliedSelf` is the result at the time of the last action. */
  #self = '';
  #appliedSelf = '';
  #urgent: ActionReason | undefined = 'start';
  #isAskedFor = false;
  #running: Action | undefined;
  #runningSelf = '';
  #failures = 0;
  #retryAt: Millis = Number.POSITIVE_INFINITY;
  #resyncAt: Millis = Number.POSITIVE_INFINITY;
  #verdict = NOTHING_KEPT;
  #heldSince: Millis | undefined;

  /** Starts the `settle` timeout at `now`. `savedState` is the state that this agent saved before it restarted. */
  constructor(now: Millis, options: SchedulerOptions, savedState?: GuardState) {
    this.#settle = new Settle(now);
    this.#options = options;
    // After a downtime longer than the quorum window, the saved view is too old to show which members are missing now.
    // Outside a hold, the state is saved only once per resync.
    const maxAgeMs = options.guards.quorumWindowMs + options.resyncMs;
    this.#evaluator = new GuardEvaluator(savedState && savedState.agoMs <= maxAgeMs ? savedState : undefined);
  }

  /** Returns the state that this agent needs after a restart, or undefined if no applied view is known. */
  savedState(): GuardState | undefined {
    return this.#evaluator.savedState();
  }

  /**
   * The counters `acted`, `failed`, `approved`, `held` and `held:GUARD`, measured since the scheduler started.
   * Each hold is counted once.
   */
  get counters(): ReadonlyMap<string, number> {
    return this.#counters.values;
  }

  get status(): SchedulerStatus {
    return {
      state: this.#state(),
      view: this.#view,
      damped: [...this.#damped],
      holds: this.#verdict.holds,
      heldSince: this.#heldSince,
      kept: this.#verdict.kept.map(({ name }) => name),
    };
  }

  /** The services that failures have removed from the view. */
  outages(now: Millis): readonly Outage[] {
    return isBlocking(this.#verdict.holds) ? [] : this.#outages.current(now, this.#view.members);
  }

  /** Records whether an earlier run left content that an empty view would erase. */
  foundContent(hasContent: boolean): void {
    this.#evaluator.hasContent = hasContent;
  }

  /** Updates the scheduler with the current state of the cluster. The call is cheap if nothing has changed. */
  observe(now: Millis, seen: ClusterFacts): void {
    const { guards, self, wait, splayMs } = this.#options;
    const facts = this.#missing.observe(now, seen, self, guards);
    const hasNewSettings = this.settings.observe(facts.settings, this.#options.settings);
    const selection = this.#select(now, facts);
    this.#outages.observe(now, facts, selection.members);
    const wasKept = new Set(this.#verdict.kept.map(({ name }) => name));
    this.#record(now, this.#decide(now, facts, selection));
    this.#missing.verify(now, self, this.#verdict);
    const { holds, kept } = this.#verdict;
    const { members, leftOut, inMaintenance, drained, placeholders, warnings } = selection;
    const built = withEntries(
      { ...NO_VIEW, members, leftOut, inMaintenance, drained, placeholders, warnings },
      isBlocking(holds) ? [] : kept,
    );
    const context = contextOf(facts, selection, this.#options);
    const change = changeBetween(this.#view.members, built.members);
    const isNew = this.#view === NO_VIEW || hasNewSettings || context !== this.#self || !isUnchanged(change);
    this.#self = context;
    this.#view = { ...built, settings: this.settings.current, generation: this.#view.generation + +isNew };
    // A new host may have the name of a kept entry.
    const hasAddition = change.added.length > 0 || change.changed.some(({ name }) => wasKept.has(name));
    if (hasAddition && this.#applied !== undefined) this.#debounce.added(now, wait.minMs + splayMs);
    // A kept entry that returns leaves the view unchanged, but may let a refused switch succeed.
    if (isNew || (this.#failures > 0 && kept.length < wasKept.size)) this.#schedule(now);
  }

  /**
   * Returns the action that is due at `now`, or undefined if no action is due. No further action is returned until
   * `settled` is called.
   */
  tick(now: Millis): Action | undefined {
    if (this.#running !== undefined || this.#view === NO_VIEW) return undefined;
    const reason = this.#dueReason(now);
    if (reason === undefined || isBlocking(this.#verdict.holds)) return undefined;
    // Other changes do not wait for the pings.
    const view = withEntries(this.#view, this.#awaitsAnswers() ? this.#verdict.released : []);
    const change = changeBetween(this.#applied ?? [], view.members);
    if (this.#awaitsAnswers() && (this.#applied === undefined || reason !== 'change' || isUnchanged(change)))
      return undefined;
    if (reason === 'approve') this.#counters.add('approved');
    this.#urgent = undefined;
    this.#isAskedFor = false;
    this.#retryAt = Number.POSITIVE_INFINITY;
    this.#resyncAt = Number.POSITIVE_INFINITY;
    this.#debounce.clear();
    this.#running = {
      reason,
      view,
      change,
      selfChanged: this.#self !== this.#appliedSelf,
      settingsChanged: !this.settings.isApplied,
      attempt: reason === 'retry' ? this.#failures + 1 : 1,
    };
    this.#runningSelf = this.#self;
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
      this.#retryAt = now + backoffMs(retry, this.#failures);
      return;
    }
    this.#failures = 0;
    this.#counters.add('acted');
    this.#applied = action.view.members;
    this.#evaluator.applied(this.#applied, action.reason === 'approve');
    this.#appliedSelf = this.#runningSelf;
    this.settings.appliedView = action.view;
    // Changes that arrived during the action were compared with the old view. Compare those changes with the new view
    // now.
    this.#schedule(now);
  }

  /**
   * Requests an action even if the view is unchanged. Call this method after a configuration change or a user request.
   *
   * @param isAskedFor true if a user is waiting, in which case the action does not wait for the pings
   */
  reload(options: SchedulerOptions = this.#options, isAskedFor = false): void {
    // If the guard configuration changed, cancel the cooldown. The cooldown belongs to a hold that the old guards caused.
    if (JSON.stringify(options.guards) !== JSON.stringify(this.#options.guards))
      this.#evaluator.cancelCooldowns();
    this.#options = options;
    this.#candidates = new WeakMap();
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
    if (this.#running !== undefined || this.#view === NO_VIEW) return Number.POSITIVE_INFINITY;
    const { holds } = this.#verdict;
    const { flap } = this.#options.guards;
    const checkAt = Math.min(
      flap ? this.#flaps.nextDeadline(flap) : Infinity,
      holds.length > 0 ? now + HOLD_CHECK_MS : Infinity,
      Math.max(this.#missing.nextDeadline, now + ANSWERS_CHECK_MS),
    );
    if (isBlocking(holds) && this.#urgent !== 'approve') return checkAt;
    const due = Math.min(this.#retryAt, this.#changeAt(), this.#resyncAt, checkAt);
    const next = this.#urgent === undefined ? due : now;
    return next <= now && this.#awaitsAnswers() ? now + ANSWERS_CHECK_MS : next;
  }

  /** True if a member's removal must wait until pings have shown whether other members are unreachable too. */
  #awaitsAnswers(): boolean {
    return !this.#isAskedFor && this.#verdict.released.length > 0 && this.#missing.isOpen;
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

  /** Applies the filter and flap damping. */
  #select(now: Millis, facts: ClusterFacts): Selection {
    const { filter, self, guards } = this.#options;
    const selection = select(
      facts.members,
      filter,
      self,
      facts.services,
      facts.expectedBack,
      this.#candidates,
    );
    const { members } = selection;
    this.#damped = guards.flap
      ? this.#flaps.observe(now, new Map(members.map((entry) => [entry.name, placeOf(entry)])), guards.flap)
      : new Set();
    if (this.#damped.size === 0) return selection;
    return { ...selection, members: members.filter(({ name }) => !this.#damped.has(name)) };
  }

  #decide(now: Millis, facts: ClusterFacts, selection: Selection): Verdict {
    const options = this.#options;
    const unsettled = this.#settle.reason(now, facts, options, this.#applied === undefined);
    const text = this.settings.isAwaited ? 'waiting for the cluster settings' : unsettled;
    const isApproved = this.#urgent === 'approve' || this.#running?.reason === 'approve';
    if (text !== undefined && !isApproved) return { ...NOTHING_KEPT, holds: [{ guard: 'settle', text }] };
    const { hasUnreachable } = this.#missing;
    const verdict = this.#evaluator.decide({ now, facts, options, selection, hasUnreachable });
    return isApproved ? NOTHING_KEPT : verdict;
  }

  /** Adopts a verdict, and counts the holds that it starts. */
  #record(now: Millis, verdict: Verdict): void {
    const { holds } = verdict;
    for (const { guard, service } of holds) {
      if (!this.#verdict.holds.some((known) => known.guard === guard && known.service === service))
        this.#counters.add(`held:${guard}`);
    }
    if (holds.length > 0 && this.#heldSince === undefined) this.#counters.add('held');
    this.#heldSince = holds.length === 0 ? undefined : (this.#heldSince ?? now);
    this.#verdict = verdict;
  }

  /** Starts or extends the debounce time if the view differs from the applied view. */
  #schedule(now: Millis): void {
    const change = changeBetween(this.#applied ?? [], this.#view.members);
    const isApplied = this.#applied !== undefined && this.#self === this.#appliedSelf && isUnchanged(change);
    // A failed action may have left its output in place, so a return to the applied view is a change too.
    if (isApplied && this.settings.isApplied && this.#failures === 0) this.#debounce.clear();
    else this.#debounce.touch(now, change.removed.length > 0);
  }

  #state(): SchedulerStatus['state'] {
    const { holds } = this.#verdict;
    if (this.#running !== undefined) return 'running';
    if (isBlocking(holds)) return 'held';
    if (Number.isFinite(this.#retryAt)) return 'retrying';
    if (this.#applied === undefined) return 'starting';
    if (Number.isFinite(this.#changeAt())) return 'waiting';
    return holds.length > 0 ? 'held' : 'idle';
  }
}

function withEntries(view: View, entries: readonly ViewEntry[]): View {
  if (entries.length === 0) return view;
  const names = new Set(entries.map(({ name }) => name));
  const leftOut = view.leftOut.filter(({ name }) => !names.has(name));
  const drained = view.drained?.filter(({ name }) => !names.has(name)) ?? [];
  const kept = new Set([...(view.kept ?? []), ...names]);
  return { ...view, members: [...view.members, ...entries].sort(byName), kept, leftOut, drained };
}

/** Encodes a view's inputs other than its entries: this node, the services without instances, and the drained entries. */
function contextOf(
  facts: ClusterFacts,
  { placeholders, drained }: Selection,
  { self, filter, readsDrained }: SchedulerOptions,
): string {
  const me = facts.members.find(({ name }) => name === self);
  const own = me && fingerprint({ ...(filter.provides ? withoutServicesTag(me) : me), status: 'alive' });
  const shown = readsDrained
    ? drained.map((entry) => fingerprint(entry) + JSON.stringify(entry.instance ?? ''))
    : [];
  return [own, ...placeholders.map(serviceOf).sort(), ...shown].join(' ');
}

/**
 * Returns how long this node delays the handler or renderer `name`. The delay is a fixed fraction of `splayMs`. Delays
 * are spread evenly across nodes, so that the nodes do not all reload in the same second.
 */
export function splayOf(node: string, name: string, splayMs: Millis): Millis {
  if (splayMs <= 0) return 0;
  // NUL is a safe separator because names never contain it.
  return Math.floor(seededRandom(0, `${node}\0${name}`).float() * splayMs);
}
