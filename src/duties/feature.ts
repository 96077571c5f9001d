import type { AgentConfig } from '../agent/config/config.ts';
import type { CheckRecord } from '../api/checks.ts';
import { DUTY_QUERY, type DutyList, type DutyPhase, type OwnerReport } from '../api/duties.ts';
import type { HealthProblem } from '../api/health.ts';
import type { OperationHandlers } from '../api/operations.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import type { QueryEvent } from '../events/event.ts';
import { clusterFacts } from '../feature/cluster-facts.ts';
import type { Feature } from '../feature/feature.ts';
import type { FeatureHost, RestartState, StartupHost } from '../feature/host.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { systemRandom } from '../runtime/system.ts';
import { repeat, sleep, within } from '../system/timers.ts';
import { answerMove, recordChange } from './changes.ts';
import type { DutySpec } from './config.ts';
import { Duties, POLL_INTERVAL_MS } from './core/duties.ts';
import type { Duty } from './core/duty.ts';
import { decodeRankMessage, RANK_TOPIC } from './core/rank-messages.ts';
import { LeaseDriver } from './lease-driver.ts';
import { DutyPrograms, type DutyRunner } from './programs.ts';
import { DutyReporter } from './reporter.ts';
import { DutyStateFile, parseRestartJson, restartJson } from './state-file.ts';

/**
 * How often the list of recently seen members is saved. An agent that restarts during a partition computes the cluster
 * size from that list.
 */
const SAVE_INTERVAL_MS = 60_000;
/** How long a stopping agent waits for its duty programs to finish and for other members to learn of the release. */
const RELEASE_MS = 10_000;
const RELEASE_POLL_MS = 50;
/**
 * How long a restart waits for `verify`. That command runs once more before the restart, so that the command can extend
 * the lifetime of a virtual IP.
 */
const RESTART_VERIFY_MS = 2_000;
const TAG_OWNER = "by the duties of this agent: see 'reeve duty list'";

/** Dependencies that exist only after the node has started. */
interface Running {
  readonly host: FeatureHost;
  readonly handlers: DutyRunner;
  readonly checks: () => readonly CheckRecord[];
}

interface DutyEntry {
  readonly programs: DutyPrograms;
  phase: DutyPhase;
}

/** Drives this agent's duties: evaluates the cluster, notifies programs, announces tags and persists the state. */
export class DutyManager implements Feature {
  readonly operations = {
    duties: () => this.list(),
    'duty-status': ({ name, member }) => this.#reporter?.ask(name, member) ?? { result: 'silent' },
    'duty-take': ({ name }) => {
      this.take(name);
      return {};
    },
  } satisfies Partial<OperationHandlers>;
  readonly queries = {
    [DUTY_QUERY]: (query: QueryEvent) => answerMove(query, (name) => this.take(name), { log: this.#info }),
  };
  readonly #info = (text: string): void => void this.#host.log.write('INFO', 'agent', oneLine(text));
  readonly #duties: Duties;
  readonly #leases: LeaseDriver;
  readonly #host: StartupHost;
  readonly #file: DutyStateFile;
  /**
   * The programs by duty name. The program of a removed duty stays in this map, so that the program still receives
   * `lost`.
   */
  readonly #specs = new Map<string, DutySpec>();
  readonly #entries = new Map<Duty, DutyEntry>();
  readonly #abortController = new AbortController();
  #running: Running | undefined;
  #reporter: DutyReporter | undefined;
  #isPolling = false;
  #written = '';
  #writtenAt = 0;
  /** The error message if the duty tags exceeded the tag size limit and were not announced; otherwise empty. */
  #unseen = '';
  #released: Promise<void> | undefined;

  /**
   * The manager is created before the node starts, so that the node's first tags include the duties that this agent
   * still holds from before a restart.
   */
  constructor(host: StartupHost) {
    const { now, log } = host;
    const config = host.config();
    const { state_dir: directory } = config.values;
    this.#host = host;
    this.#file = new DutyStateFile(directory, now, (text) => log.write('WARN', 'agent', oneLine(text)));
    const rules = this.#read(config);
    // Read the clock before reading the saved state. Otherwise, the time spent reading the state would lengthen the
    // saved leases.
    const startedAt = performance.now();
    const saved =
      rules.length === 0
        ? undefined
        : (parseRestartJson(host.restartState?.['duties'], now()) ?? this.#file.read());
    this.#duties = new Duties(startedAt, rules, saved, {
      random: systemRandom(),
      send: (member, topic, payload) => this.#running?.host.direct.send(member, topic, payload),
    });
    this.#leases = new LeaseDriver({
      duties: this.#duties,
      evaluate: () => this.#evaluate(),
      logError: (text) => log.write('ERR', 'agent', oneLine(text)),
      signal: this.#abortController.signal,
    });
    this.#announce();
  }

  start(running: Running): void {
    this.#running = running;
    const { cluster, direct, history } = running.host;
    const leaseOf = ({ rule }: Duty) => this.#duties.leases.get(rule.name)?.status(performance.now());
    this.#reporter = new DutyReporter({
      cluster,
      direct,
      local: () => this.#duties.all.map((duty) => ({ duty, lease: leaseOf(duty) })),
      evaluate: () => this.#evaluate(),
      record: (name, text) => history.duty(name, text),
      signal: this.#abortController.signal,
    });
    direct.onMessage(RANK_TOPIC, (from, payload) => this.#receiveRank(from, payload));
    this.#leases.listen(direct);
    this.#startPolling();
    this.#evaluate();
  }

  /** Starts evaluating the duties periodically, unless the agent has no duties. */
  #startPolling(): void {
    if (this.#isPolling || this.#running === undefined || this.#duties.all.length === 0) return;
    this.#isPolling = true;
    repeat(() => this.#evaluate(), POLL_INTERVAL_MS, this.#abortController.signal);
  }

  onMembersChanged(): void {
    this.#reporter?.schedule();
    this.#evaluate();
  }

  #evaluate(): void {
    if (this.#running === undefined || this.#duties.all.length === 0 || this.#abortController.signal.aborted)
      return;
    const { host, checks } = this.#running;
    const { cluster, now } = host;
    const { name: self } = cluster.localMember();
    this.#duties.evaluate(this.#leases.now(), {
      ...clusterFacts(host),
      self,
      wall: now().getTime(),
      verdictOf: (check) => checks().find(({ name }) => name === check)?.verdict ?? undefined,
    });
    this.#follow();
  }

  #receiveRank(from: string, payload: Uint8Array): void {
    const message = decodeRankMessage(payload);
    const duty = message && this.#duties.get(message.duty);
    if (message === undefined || duty === undefined) return;
    duty.election.receive(performance.now(), from, message);
    // The request may start `rank`, so first confirm that the duty is still vacant.
    this.#evaluate();
  }

  reload(config: AgentConfig): void {
    if (this.#released !== undefined) return;
    this.#duties.configure(performance.now(), this.#read(config));
    this.#startPolling();
    this.#evaluate();
  }

  /**
   * Returns what this node knows about each member's claim on the duty. The list is empty if this agent has not
   * configured the duty.
   */
  ownerReports(name: string): readonly OwnerReport[] {
    const duty = this.#duties.get(name);
    const node = this.#running?.host.cluster.localMember().name;
    if (duty === undefined || node === undefined) return [];
    const others = this.#duties.leases.get(name)?.holders.reports(performance.now()) ?? [];
    return [...others, { node, epoch: duty.epoch, isOwning: duty.phase === 'owning' }];
  }

  counters(): ReadonlyMap<string, number> {
    return this.#duties.leases.counters.values;
  }

  /**
   * Extends the leases for a restart. Also runs `verify`, so that the script can renew anything that would expire
   * during the restart, such as the lifetime of a virtual IP.
   */
  async prepareRestart(): Promise<RestartState> {
    await this.#leases.extend();
    const leased = [...this.#entries].filter(([{ rule }]) => rule.leaseMs > 0);
    await within(RESTART_VERIFY_MS, Promise.all(leased.map(([, { programs }]) => programs.verifyNow())));
    return {};
  }

  cancelRestart(): void {
    this.#leases.cancelExtension();
  }

  /**
   * Stops without releasing the duties, and returns their state. The restarted agent continues the leases, so this
   * process must not act again.
   */
  finalRestartState(): RestartState {
    this.stop();
    this.#released ??= Promise.resolve();
    return { duties: restartJson(this.#duties.savedState(this.#leases.now(), true), this.#host.now()) };
  }

  /**
   * Evaluates the duties, and lists all duties in the cluster. Duties that this agent offers include its local status.
   */
  list(): DutyList {
    return this.#reporter?.list() ?? { node: '', duties: [] };
  }

  problems(): readonly HealthProblem[] {
    return this.#reporter?.problems() ?? [];
  }

  /**
   * Takes over a duty. The current owner sees the claim and releases the duty, and then this node acquires the duty.
   *
   * @throws CodedError `ERR_DUTY` if the takeover is not possible
   */
  take(name: string): void {
    this.#evaluate();
    const why = this.#duties.take(name);
    if (why !== undefined) throw new CodedError('ERR_DUTY', why);
    this.#follow();
    if (this.#unseen === '') return;
    const text = `cannot announce the claim to other members: ${this.#unseen}`;
    // Withdraw the claim, because the owner cannot see it. Otherwise, the claim could take effect unexpectedly later.
    this.#duties.get(name)?.withdraw(text);
    this.#follow();
    throw new CodedError('ERR_DUTY', text);
  }

  /**
   * Releases all duties before the agent leaves or stops. Resolves when the release has been announced, or when the
   * wait times out.
   */
  release(): Promise<void> {
    this.#released ??= this.#release();
    return this.#released;
  }

  /** Stops immediately, without waiting for the duties' programs to finish. */
  stop(): void {
    this.#abortController.abort();
    for (const { programs } of this.#entries.values()) programs.abandon();
  }

  async #release(): Promise<void> {
    const { all } = this.#duties;
    const hadAny = all.some(({ phase }) => phase !== 'free');
    if (this.#running === undefined || !hadAny) {
      this.stop();
      return;
    }
    this.#duties.retire('the agent is stopping');
    this.#evaluate();
    const { signal } = this.#abortController;
    const given = async (): Promise<void> => {
      const isBusy = ({ phase, rule }: Duty): boolean =>
        phase !== 'free' || this.#duties.leases.get(rule.name)?.isQuiet === false;
      while (!signal.aborted && all.some(isBusy)) await sleep(RELEASE_POLL_MS, { signal });
      await this.#host.tags.flush().catch(() => undefined);
    };
    await within(RELEASE_MS, given());
    this.stop();
  }

  #read({ duties }: AgentConfig) {
    for (const spec of duties) this.#specs.set(spec.rule.name, spec);
    return duties.map(({ rule }) => rule);
  }

  /** Performs the side effects that the current state of the duties requires. */
  #follow(): void {
    if (this.#running === undefined) return;
    const { all } = this.#duties;
    // Save the state first, so that a claim is persisted before the claim has any effect.
    this.#saveState();
    for (const duty of all) {
      const entry = this.#entries.get(duty) ?? this.#newEntry(duty, this.#running);
      recordChange(duty, entry, { log: this.#info, history: this.#host.history });
      entry.programs.wake();
    }
    for (const duty of this.#entries.keys()) if (!all.includes(duty)) this.#entries.delete(duty);
    this.#announce();
    this.#leases.schedule();
    this.#reporter?.schedule();
  }

  #newEntry(duty: Duty, { host, handlers }: Running): DutyEntry {
    const programs = new DutyPrograms({
      duty,
      handlers,
      spec: () => this.#specs.get(duty.rule.name),
      cluster: host.cluster,
      leaseMs: () => this.#duties.leases.get(duty.rule.name)?.heldLengthMs(performance.now()) ?? 0,
      send: (member, topic, payload) => host.direct.send(member, topic, payload),
      log: (level, text) => host.log.write(level, 'agent', oneLine(text)),
      evaluate: () => this.#evaluate(),
    });
    const entry: DutyEntry = { programs, phase: 'free' };
    this.#entries.set(duty, entry);
    return entry;
  }

  #saveState(): void {
    const now = performance.now();
    const memory = this.#duties.savedState(now);
    const held = JSON.stringify([...memory.held, ...(memory.leases ?? [])]);
    if (held === this.#written && now - this.#writtenAt < SAVE_INTERVAL_MS) return;
    this.#written = held;
    this.#writtenAt = now;
    this.#file.write(memory, this.#duties.hasLease);
  }

  #keepTags(): void {
    try {
      this.#host.tags.keep(TAG_OWNER, this.#duties.tags);
    } catch {
      this.#host.tags.keep(TAG_OWNER, this.#duties.shortTags);
    }
  }

  #announce(): void {
    try {
      this.#keepTags();
      this.#unseen = '';
    } catch (error) {
      const isKnown = this.#unseen !== '';
      this.#unseen = messageOf(error);
      if (isKnown) return;
      const text = `Cannot announce the duties of this node to other members: ${this.#unseen}`;
      this.#host.log.write('ERR', 'agent', oneLine(text));
    }
  }
}
