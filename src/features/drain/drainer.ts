import type { Baseline, CheckSelection, DrainPeers, ReturnRules, RunningPrograms } from '../../api/drain.ts';
import { LEGACY_DRAIN_WAIT_MS } from '../../api/drain.ts';
import type { DutyAvailability } from '../../api/duties.ts';
import { lostMajority } from '../../api/voters.ts';
import { formatDuration } from '../../base/duration.ts';
import { CodedError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberInfo } from '../../events/event.ts';
import type {
  CheckState,
  DrainOptions,
  DrainService,
  DrainSurvey,
  JobMaintenance,
  WaitOptions,
} from '../../feature-api/drain.ts';
import { awaitSave } from '../../system/platform/await-save.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import { isExcused, requireBalancers } from './absent-balancers.ts';
import { type Confirmations, collectConfirmations } from './confirmations.ts';
import type { SendDrainRequest } from './messages.ts';
import { pollUntilClear } from './poll.ts';
import { type ProgramSources, runningPrograms, watchPrograms } from './running-programs.ts';
import type { OwnServing } from './serving/own-serving.ts';
import { Survey } from './survey.ts';

/** How often `awaitChecks` reads the results of the checks. */
const CHECKS_POLL_MS = 50;
/** A program must be running in two polls in a row, because it may exit right after its start. */
const PROGRAMS_POLL_MS = 500;
/** The maximum time to wait until the balancers list a host again. */
const MAX_RELISTING_MS = 30_000;
const DUTIES_POLL_MS = 200;
/** Long enough for a voter that has just started, and abstains for 10 s. */
const MAX_VOTERS_WAIT_MS = 20_000;
/**
 * How long a drain waits before it concludes that no other candidate can take a duty. In a rolling run, the successor may
 * have left maintenance mode only a moment ago.
 */
export const SUCCESSOR_GOSSIP_MS = 2_000;
/** How long a drain waits for a balancer that this host does not know. It may have just joined; otherwise it was removed. */
const JOIN_GOSSIP_MS = 5_000;

const NO_CHECKS = 'the host has no health checks, so its services were not verified';
const NO_WANTED_CHECKS =
  'the job waits for none of the checks of the host, so its services were not verified';
const KEPT_BY_OPERATOR =
  'the host stays in maintenance mode, because an operator has started the maintenance';
const KEPT_FOR_CATCH_UP =
  'the host stays in maintenance mode until it has completed the runs that it has missed';

export interface DrainerParts extends ProgramSources {
  readonly clock: Clock;
  readonly self: string;
  readonly serving: Pick<OwnServing, 'record' | 'completeRecord' | 'awaitReachable' | 'awaitUsed' | 'settle'>;
  readonly send: SendDrainRequest;
  readonly members: () => readonly MemberInfo[];
  /** Includes the members that this host has not seen since its restart. */
  readonly expectedBack: () => readonly MemberInfo[];
  readonly addresses: () => readonly string[];
  /** Returns this host's maintenance tag, or an empty string if the host is in service. */
  readonly maintenanceTag: () => string;
  readonly maintenance: Omit<JobMaintenance, 'shutdownChecks'>;
  readonly checks: {
    /**
     * Probes the checks frequently until `until` aborts. The returned function describes each wanted check that has not
     * passed since `recheck` was called.
     */
    recheck(until: AbortSignal, isWanted: (check: string) => boolean): () => readonly string[];
    checkStates(): readonly CheckState[];
  };
  readonly duties: {
    held(): readonly string[];
    /** Describes each duty that this host has not released, and each duty in `held` that a successor has yet to acquire. */
    handovers(held: ReadonlySet<string>, isSettled: boolean): Promise<readonly string[]>;
    availability(isAffected: (candidate: string) => boolean): Promise<readonly DutyAvailability[]>;
  };
}

/** Drains this host for a job, and finds the balancers of the cluster for a coordinator. */
export class Drainer implements DrainService {
  readonly #parts: DrainerParts;
  readonly #surveys = new WeakMap<AbortSignal, Survey>();

  constructor(parts: DrainerParts) {
    this.#parts = parts;
  }

  get isDrained(): boolean {
    return this.#parts.maintenance.isKeptByJob;
  }

  survey(signal: AbortSignal, inherited?: DrainPeers): Promise<DrainSurvey> {
    const survey = this.#surveys.getOrInsertComputed(signal, () => new Survey(this.#parts.send, signal));
    return survey.update(this.#parts.members(), this.#parts.expectedBack(), inherited);
  }

  requireBalancers(targets: readonly string[]): Promise<void> {
    return requireBalancers(this.#parts, targets);
  }

  baseline(services: readonly string[]): Baseline {
    const { checks, duties } = this.#parts;
    const selected = new Set(services.map((name) => name.toLowerCase()));
    const isOfOthers = ({ services: own }: CheckState): boolean =>
      selected.size > 0 && own.length > 0 && !own.some((name) => selected.has(name));
    const excused = checks.checkStates().filter((check) => check.isFailing && isOfOthers(check));
    return { duties: duties.held(), excusedChecks: excused.map(({ name }) => name) };
  }

  isDrainedFor(runId: string, job: string): boolean {
    return this.#parts.maintenance.jobReason === reasonOf(runId, job);
  }

  async enter(runId: string, job: string): Promise<void> {
    const { clock, maintenance, serving } = this.#parts;
    await serving.record(maintenance.isKeptByJob);
    const unsaved = await awaitSave(clock, maintenance.beginForJob(reasonOf(runId, job)));
    if (unsaved === undefined) return;
    throw new CodedError(
      'ERR_JOB_STORE',
      `the host cannot save its maintenance mode (${unsaved}), so a crash or a reboot would return it to service during the job; repair the state directory, and resume the run`,
    );
  }

  async leave(nextReason?: string): Promise<void> {
    const { clock, maintenance } = this.#parts;
    // An operator who has ended the maintenance during the run wants the host in service.
    const continues = nextReason !== undefined && maintenance.isKeptByJob;
    await awaitSave(clock, continues ? maintenance.beginForJob(nextReason) : maintenance.endForJob());
  }

  async awaitDrained(peers: DrainPeers, options: DrainOptions): Promise<RunningPrograms> {
    const { extraWaitMs, signal, onWaiting } = options;
    const { clock } = this.#parts;
    const beganAt = clock.now();
    const duties = [...(options.duties ?? []), ...this.#parts.duties.held()];
    const { missing, failure, hasLegacy, dnsTtlMs, ports } = await this.#confirm(
      peers,
      () => this.#requireMaintenance(),
      options,
    );
    if (missing !== undefined) {
      throw new CodedError('ERR_DRAIN', `the drain was ${failure} by ${missing}`);
    }
    await this.#parts.serving.completeRecord();
    await this.#awaitHandovers(beganAt, { ...options, duties });
    const leftMs = Math.max(0, beganAt + options.timeoutMs - clock.now());
    const legacyMs = peers.legacy || hasLegacy ? LEGACY_DRAIN_WAIT_MS - (clock.now() - beganAt) : 0;
    const waits = [
      [legacyMs, 'members that cannot confirm a drain'],
      [Math.max(peers.dnsTtlMs, dnsTtlMs), 'cached DNS answers to expire'],
      [extraWaitMs, 'open connections to finish'],
    ] as const;
    for (const [ms, cause] of waits.filter(([ms]) => ms > 0)) {
      onWaiting?.(`waiting ${formatDuration(Math.ceil(ms / 100) * 100)} for ${cause}`);
      await sleep(clock, ms, signal);
      signal.throwIfAborted();
      this.#requireMaintenance();
    }
    if (options.sparesVoters)
      await this.#awaitVoters({ ...options, timeoutMs: Math.min(leftMs, MAX_VOTERS_WAIT_MS) });
    const hasChecks = this.#parts.checks.checkStates().length > 0;
    const programs = await runningPrograms(this.#parts, hasChecks ? [] : [...ports]);
    this.#requireMaintenance();
    return programs;
  }

  async awaitReturned(peers: DrainPeers, options: WaitOptions & ReturnRules): Promise<string | undefined> {
    const { clock, maintenance, maintenanceTag, serving } = this.#parts;
    // If this host stays in maintenance mode, the balancers have nothing to apply.
    if (maintenanceTag() !== '') {
      serving.settle();
      return this.isDrained ? KEPT_FOR_CATCH_UP : KEPT_BY_OPERATOR;
    }
    const endsAt = clock.now() + options.timeoutMs;
    const timeoutMs = Math.min(options.timeoutMs, MAX_RELISTING_MS);
    const { missing, warning } = await this.#confirm(peers, maintenanceTag, { ...options, timeoutMs });
    if (missing !== undefined) {
      const text = `the return to service was not confirmed within ${formatDuration(timeoutMs)} by ${missing}`;
      throw new CodedError('ERR_DRAIN', text);
    }
    const rest = { ...options, timeoutMs: Math.max(0, endsAt - clock.now()) };
    const { text, isLost } = await serving.awaitUsed(rest, options.checksTimeoutMs);
    if (!isLost) return joined(warning, text);
    await awaitSave(clock, maintenance.beginForJob(reasonOf(options.run.id, options.run.job)));
    throw new CodedError('ERR_JOB_CHECKS', `after its return to service, ${text}`);
  }

  async awaitChecks(options: WaitOptions & CheckSelection): Promise<string | undefined> {
    const { clock, serving } = this.#parts;
    const endsAt = clock.now() + options.timeoutMs;
    const note = await this.#awaitOwnChecks(options);
    if (!options.needsPools) return note;
    const rest = { ...options, timeoutMs: Math.max(0, endsAt - clock.now()) };
    const { text, isLost } = await serving.awaitReachable(rest);
    if (!isLost) return joined(note, text);
    throw new CodedError(
      'ERR_JOB_CHECKS',
      `${formatDuration(options.timeoutMs)} after the job, ${text}; if that is intended, give the job "checks": [], or the renderer "probe": "off"`,
    );
  }

  async #awaitOwnChecks({
    listed,
    excused = [],
    units = [],
    ports = [],
    ...options
  }: WaitOptions & CheckSelection): Promise<string | undefined> {
    const { clock, checks } = this.#parts;
    const isWanted = (name: string): boolean => listed?.includes(name) ?? !excused.includes(name);
    const states = checks.checkStates();
    const unverified = states.length === 0 ? NO_CHECKS : NO_WANTED_CHECKS;
    const note = states.some(({ name }) => isWanted(name)) ? undefined : unverified;
    // The ports only stand in for checks that nobody has defined or chosen.
    const watchedPorts = listed === undefined && states.length === 0 ? ports : [];
    const hasPrograms = units.length + watchedPorts.length > 0;
    if (note !== undefined && !hasPrograms) return note;
    const ended = new AbortController();
    const unpassed = checks.recheck(ended.signal, isWanted);
    const stopped = watchPrograms(this.#parts, { units, ports: watchedPorts });
    const polled = !hasPrograms
      ? pollUntilClear(clock, unpassed, CHECKS_POLL_MS, options)
      : pollUntilClear(clock, async () => [...(await stopped()), ...unpassed()], PROGRAMS_POLL_MS, options);
    const problems = await polled.finally(() => ended.abort());
    if (problems === undefined) return note;
    throw new CodedError(
      'ERR_JOB_CHECKS',
      `the checks did not pass within ${formatDuration(options.timeoutMs)}: ${problems}`,
    );
  }

  /** Shares the timeout with the wait for the balancers, which began at `beganAt`. */
  async #awaitHandovers(beganAt: Millis, options: DrainOptions): Promise<void> {
    const { clock, duties } = this.#parts;
    const { timeoutMs } = options;
    const held = new Set(options.duties);
    const read = async (): Promise<readonly string[]> => {
      this.#requireMaintenance();
      for (const name of duties.held()) held.add(name);
      const isSettled = clock.now() - beganAt >= Math.min(SUCCESSOR_GOSSIP_MS, timeoutMs / 2);
      return (await duties.handovers(held, isSettled)).map((obstacle) => `waiting for ${obstacle}`);
    };
    const leftMs = Math.max(0, beganAt + timeoutMs - clock.now());
    const problems = await pollUntilClear(clock, read, DUTIES_POLL_MS, { ...options, timeoutMs: leftMs });
    if (problems === undefined) return;
    throw new CodedError(
      'ERR_DRAIN',
      `the duties were not handed over within ${formatDuration(timeoutMs)} (${problems}), so the job was not started; see 'reeve duty list', or raise -drain-timeout`,
    );
  }

  /** A voter may have failed since the coordinator's check, and only a handover shows whether it can save a new vote. */
  async #awaitVoters(options: WaitOptions): Promise<void> {
    const { clock, self, duties, members } = this.#parts;
    const read = async (): Promise<readonly string[]> =>
      (await duties.availability(() => true)).flatMap(({ name, report }) => {
        const isMissing = (voter: string): boolean =>
          report?.not_voting.includes(voter) === true ||
          !members().some((member) => member.name === voter && member.status === 'alive');
        return lostMajority(self, { name, voters: report?.voters ?? [] }, isMissing) ?? [];
      });
    const problems = await pollUntilClear(clock, read, DUTIES_POLL_MS, options);
    if (problems === undefined) return;
    throw new CodedError(
      'ERR_DRAIN',
      `${problems}, so the job was not started; see 'reeve duty', or override this with -min-healthy=0`,
    );
  }

  #confirm(peers: DrainPeers, maintenanceTag: () => string, options: WaitOptions): Promise<Confirmations> {
    const { clock, self, send, addresses, members, expectedBack } = this.#parts;
    const settledAt = clock.now() + Math.min(JOIN_GOSSIP_MS, options.timeoutMs / 2);
    const awaited = (): string[] => {
      const known = new Map(members().map((member) => [member.name, member]));
      const mustConfirm = (name: string): boolean => {
        const member = known.get(name);
        if (member !== undefined) return !isExcused(member);
        // Saved tags are no excuse: a balancer that this host has not seen since its restart may be in service again.
        return clock.now() < settledAt || expectedBack().some((absent) => absent.name === name);
      };
      return [...peers.balancers.filter(mustConfirm), self];
    };
    return collectConfirmations(
      { clock, send, addresses, maintenanceTag, awaited },
      [...peers.balancers, self],
      options,
    );
  }

  /** Returns this host's maintenance tag. Throws `ERR_DRAIN` if the host is no longer in maintenance mode. */
  #requireMaintenance(): string {
    const tag = this.#parts.maintenanceTag();
    if (tag !== '') return tag;
    throw new CodedError('ERR_DRAIN', 'an operator turned maintenance mode off during the drain');
  }
}

/** The run ID comes first, because the maintenance tag has room only for the start of the reason. */
const reasonOf = (runId: string, job: string): string => `run ${runId} of job ${job}`;

const joined = (...notes: readonly (string | undefined)[]): string | undefined =>
  notes.filter(Boolean).join('; ') || undefined;
