import type { Millis } from '../../../../src/base/machine.ts';
import { CLAIM_CONTEST_MS } from '../../../../src/features/duties/core/leased/tenure.ts';
import { MAX_LEASE_MS } from '../../../../src/features/duties/core/paxos-lease/messages.ts';
import type { FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import type { Action, Workload } from '../workload.ts';
import { DutyMonitor } from './monitor.ts';
import { configureDuty, DEFAULT_ADDRESS, DUTY, DutyWork, giveEmptyVotes, type LeaseTerms } from './work.ts';

export type DutyMode = 'voters' | 'heartbeats' | 'gossip' | 'address';

/** The longest ordinary run of the duty's script. It fits into the time that the shortest lease reserves for `lost`. */
const MAX_SCRIPT_MS: Millis = 250;
/** The longest run of `lost` in a planned handover, during which the owner keeps renewing its lease. */
const MAX_HANDOVER_MS: Millis = 4_000;
const NO_LEASE: LeaseTerms = { leaseMs: 0, voters: [] };
/** A duty without voters has a single owner as long as only these faults occur and no message is lost. */
const HARMLESS_FAULTS: readonly FaultName[] = [
  'graceful stop',
  'reeve restart',
  'reload',
  'slow disk',
  'full disk',
  'read-only disk',
];

const ignore = (): void => undefined;

/** One duty, in a mode that the seed chooses. Operators move it, drain its candidates and change its voters. */
export class DutyWorkload implements Workload {
  commands: Readonly<Record<string, Action>>;
  readonly monitor: DutyMonitor;
  readonly candidates: readonly Host[];
  /** The terms that were rolled out last. */
  terms: LeaseTerms;
  readonly #stage: Stage;
  readonly #mode: DutyMode;
  readonly #work: DutyWork;
  readonly #failsUntil = new Map<Host, Millis>();
  /** The hosts whose latest run of `lost` takes longer than a lease reserves for it. */
  readonly #slowHosts = new Set<Host>();
  #nextChangeAt: Millis = 0;
  #hasSteppedClock = false;
  #isHealed = false;
  /** True once a voter has lost its votes, or the list of voters has changed. */
  #hasForgottenEpochs = false;

  constructor(
    stage: Stage,
    mode = pick<DutyMode>(stage.random, ['voters', 'voters', 'voters', 'heartbeats', 'gossip']),
  ) {
    const { random, hosts } = stage;
    this.#stage = stage;
    this.#mode = mode;
    const voters = hosts.slice(-pick(random, [1, 2, 3, 3, 3, 3, 4, 5])).map(({ name }) => name);
    const leaseMs = pick(random, [1_000, 2_000, 2_000, 2_000, 3_000, 10_000]);
    this.terms =
      mode === 'gossip' || mode === 'address'
        ? NO_LEASE
        : { leaseMs, voters: mode === 'voters' ? voters : [] };
    this.candidates = hosts.slice(0, pick(random, [2, 2, 3]));
    stage.note?.(`duty: ${JSON.stringify(this.terms)} on ${this.candidates.map(({ name }) => name)}`);
    for (const host of this.candidates)
      configureDuty(host, this.terms, mode === 'address' ? DEFAULT_ADDRESS : {});
    hosts.forEach(giveEmptyVotes);
    this.#work = new DutyWork(stage, {
      plan: (host, event) => this.#plan(host, event),
      onBegin: (host, event) => event === 'acquired' && this.monitor.onAcquired(host),
      onChange: () => this.#onChange(),
    });
    this.monitor = new DutyMonitor(stage, this.#work);
    this.monitor.hasIncreasingEpochs = mode === 'voters';
    this.commands = {
      'duty: move': () => void pick(random, this.candidates).call('duty-take', { name: DUTY }).catch(ignore),
      // These two commands leave the duty without an owner most of the time, so only some seeds use them.
      ...(random.below(3) === 0 && { 'duty: drain the candidates': (_host, forMs) => this.#drain(forMs) }),
      ...(random.below(3) === 0 && {
        'duty: failing script': (host, forMs) => {
          this.#failsUntil.set(host, stage.world.now + forMs);
          stage.endAfter(forMs, ignore);
        },
      }),
      ...(mode === 'voters' && { 'duty: changed terms': (host, forMs) => this.changeTerms(host, forMs) }),
    };
  }

  favorite(): Host | undefined {
    return this.#work.hosts[0];
  }

  isReady(): boolean {
    return this.#work.hosts.length === 1;
  }

  onFault(fault: FaultName, host: Host, forMs: Millis): void {
    if (fault === 'stall' || fault === 'suspend') this.monitor.excuseStall(host, forMs);
    if (this.#mode !== 'voters' && !HARMLESS_FAULTS.includes(fault)) this.monitor.isExclusive = false;
    this.#hasSteppedClock ||= fault === 'wall clock step';
    this.#hasForgottenEpochs ||= fault === 'lost state directory';
    this.#reviewEpochs();
  }

  readonly onEnd: NonNullable<Workload['onEnd']> = (agent, how) => {
    this.monitor.checkMessages(agent);
    if (how === 'crash') this.monitor.excuse(agent.host);
  };

  readonly onLog: NonNullable<Workload['onLog']> = ({ host }, level, text) => {
    // No lease can protect a slow script if the voters stop renewing. The agent must report that case.
    if (level === 'ERR' && this.#slowHosts.has(host) && text.includes("the lease ended before the 'lost'"))
      this.monitor.excuse(host);
  };

  /** A slow handover can exceed the drain timeout of a job, so it counts as a fault. */
  onHealed(): void {
    this.#isHealed = true;
  }

  unsettled() {
    // A failed job leaves its host drained, so there may be no eligible candidate until the job is resumed.
    const isEligible = ({ agent }: Host): boolean => !agent?.features.maintenance.mode.isKeptByJob;
    if (!this.candidates.some(isEligible)) return undefined;
    return this.monitor.unsettled(1.5 * Math.max(this.terms.leaseMs, 1_000));
  }

  finish(): void {
    for (const { agent } of this.#stage.hosts) if (agent !== undefined) this.monitor.checkMessages(agent);
  }

  /** Adds or removes `voter`, and reloads the candidates one by one. The next change waits as long as the manual requires. */
  changeTerms({ name: voter }: Host, withinMs: Millis): void {
    const stage = this.#stage;
    const { world, random } = stage;
    const { voters: before, leaseMs } = this.terms;
    const voters = before.includes(voter) ? before.filter((name) => name !== voter) : [...before, voter];
    if (world.now < this.#nextChangeAt || voters.length === 0) return;
    const terms = { voters, leaseMs: pick(random, [leaseMs, leaseMs, 1_000, 3_000, 10_000]) };
    stage.note?.(`duty: ${JSON.stringify(terms)}`);
    this.#hasForgottenEpochs ||= this.#nextChangeAt > 0;
    this.#reviewEpochs();
    this.terms = terms;
    this.#nextChangeAt = Number.POSITIVE_INFINITY;
    const pending = new Set(this.candidates);
    const reload = (host: Host): void => {
      configureDuty(host, terms);
      const used = host.agent?.running?.config.duties[0]?.rule;
      if (host.isAwake && host.agents.size === 1 && used?.voters.length === voters.length)
        pending.delete(host);
      else {
        if (host.isAwake) host.reload();
        stage.endAfter(250, () => reload(host));
      }
      if (pending.size === 0) this.#nextChangeAt = world.now + MAX_LEASE_MS;
    };
    for (const host of this.candidates) stage.endAfter(random.float() * withinMs, () => reload(host));
  }

  /** Epochs depend on wall clocks only if the voters have forgotten the previous epoch. */
  #reviewEpochs(): void {
    if (this.#hasSteppedClock && this.#hasForgottenEpochs) this.monitor.hasIncreasingEpochs = false;
  }

  #onChange(): void {
    const { loss, tailMs, latencyMs, jitterMs } = this.#stage.world.conditions;
    // Without voters, two simultaneous claims both take effect unless each arrives within the time to contest it.
    const hasHeartbeats = this.#mode === 'heartbeats' || this.#mode === 'address';
    const isSlow = hasHeartbeats && 2 * (latencyMs + jitterMs) >= CLAIM_CONTEST_MS;
    if (this.#mode !== 'voters' && (loss + tailMs > 0 || isSlow)) this.monitor.isExclusive = false;
    this.monitor.onChange();
  }

  #plan(host: Host, event: 'acquired' | 'handover' | 'lost') {
    const { world, random } = this.#stage;
    const isSlow = event === 'handover' && random.below(4) === 0 && !this.#isHealed;
    if (event !== 'acquired') this.#slowHosts[isSlow ? 'add' : 'delete'](host);
    const isFailing = event === 'acquired' && world.now < (this.#failsUntil.get(host) ?? 0);
    return {
      tookMs: upTo(random, isSlow ? [MAX_HANDOVER_MS] : [5, MAX_SCRIPT_MS, MAX_SCRIPT_MS]),
      code: isFailing ? 1 : 0,
    };
  }

  /** Puts the candidates into maintenance at about the same time, as a job with `-batch` does. */
  #drain(forMs: Millis): void {
    const { random } = this.#stage;
    for (const host of this.candidates) {
      const request = { on: true, reason: 'drained', by: '', forMs };
      this.#stage.endAfter(
        upTo(random, [1, 50, 500]),
        () => void host.call('maint-set', request).catch(ignore),
      );
    }
    this.#stage.endAfter(forMs, ignore);
  }
}
