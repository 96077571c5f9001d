import { uptime } from 'node:os';
import { join } from 'node:path';
import type { CheckRecord } from '../api/checks.ts';
import type { HealthProblem } from '../api/health.ts';
import type { OperationHandlers } from '../api/operations.ts';
import { HEALTH_TAG, VERDICTS, type Verdict } from '../api/service.ts';
import { ipText } from '../base/address.ts';
import { messageOf } from '../base/errors.ts';
import type { MemberInfo } from '../events/event.ts';
import type { Feature } from '../feature/feature.ts';
import type { RestartState, StartupHost } from '../feature/host.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import type { ProgramRunner } from '../process/runner.ts';
import { commandEnvironment } from '../system/command-environment.ts';
import { exitText } from '../system/programs.ts';
import { StateFile } from '../system/state-file.ts';
import { SYSTEM_CLOCK, startTimer, type Timer } from '../system/timers.ts';
import { Checks, type Probed } from './checks.ts';
import { httpProbe } from './probes/http.ts';
import { OUTPUT_BYTES, tcpProbe } from './probes/network.ts';
import { TrustStore } from './probes/trust-store.ts';
import { unitProbe } from './probes/unit.ts';
import { checkProblems } from './problems.ts';
import type { CheckSpec } from './spec.ts';

/**
 * The file in the state directory that stores each check's last verdict. The agent announces these verdicts after a
 * restart.
 */
const FILE = 'checks.json';
/** Minimum time between saves of the verdicts. Each save waits for the disk, which blocks gossip. */
const SAVE_INTERVAL_MS = 250;

const TAG_OWNER = "by the checks of this agent: see 'reeve checks'";

/**
 * The agent's checks. The checks are created before the node starts, so that the node's first announcement includes the
 * status of the checks. Probing begins when the node starts.
 */
export class AgentChecks implements Feature {
  readonly operations = {
    checks: (): readonly CheckRecord[] => this.#checks.list(),
  } satisfies Partial<OperationHandlers>;
  readonly #checks: Checks;
  readonly #host: StartupHost;
  readonly #file: StateFile | undefined;
  readonly #verdicts = new Map<string, Verdict>();
  readonly #trust: TrustStore;
  #saveTimer: Timer | undefined;
  #isUnsaved = false;
  #handlers: ProgramRunner | undefined;
  #self: (() => MemberInfo) | undefined;
  #onChange: (() => void) | undefined;

  /** @param specs the checks to run at first; `replace` changes them */
  constructor(host: StartupHost, specs: readonly CheckSpec[]) {
    const { state_dir: directory } = host.config().values;
    this.#host = host;
    const warn = (text: string): void => host.log.write('WARN', 'agent', oneLine(text));
    this.#file = directory === '' ? undefined : new StateFile(join(directory, FILE), warn);
    this.#trust = new TrustStore(host.env);
    const before = this.#read();
    let announcedHealth: string | undefined;
    this.#checks = new Checks(
      {
        clock: SYSTEM_CLOCK,
        date: host.now,
        random: Math.random,
        probe: (spec, until) => this.#probe(spec, until),
        onTags: (kept) => {
          try {
            // The health tag decides whether the services of this host receive traffic, so tag changes are not delayed.
            const isUrgent = kept.get(HEALTH_TAG) !== announcedHealth;
            announcedHealth = kept.get(HEALTH_TAG);
            host.tags.keep(TAG_OWNER, kept, { isUrgent });
          } catch (error) {
            host.log.write('ERR', 'agent', oneLine(messageOf(error)));
          }
          this.#onChange?.();
        },
        onVerdict: (name, verdict, text) => this.#changed(name, verdict, text),
        onRun: (spec, { verdict, text, output, at }) => {
          const outcome = {
            ok: verdict !== 'failing',
            exit: text,
            output: Buffer.from(output),
            errors: Buffer.alloc(0),
          };
          this.#handlers?.history.note(
            { handler: spec.name, kind: 'check', about: verdict, at: new Date(at) },
            outcome,
          );
        },
      },
      specs,
      // A service that has not been checked yet is treated as failing.
      (name) => before.get(name) ?? 'failing',
    );
  }

  start(handlers: ProgramRunner, self: () => MemberInfo): void {
    this.#self = self;
    this.#handlers = handlers;
    this.#checks.start();
  }

  /**
   * Replaces the checks. The services feature calls this method, because that feature knows which checks belong to a
   * service.
   */
  replace(specs: readonly CheckSpec[]): void {
    const names = new Set(specs.map(({ name }) => name));
    for (const name of this.#verdicts.keys()) if (!names.has(name)) this.#verdicts.delete(name);
    this.#checks.replace(specs);
  }

  /**
   * Returns the verdict that this node announces for each check. The verdict is undefined for a new check without a
   * result.
   */
  verdicts(): ReadonlyMap<string, Verdict | undefined> {
    return this.#checks.verdicts();
  }

  /** See `Checks.recheck`. */
  recheck(until: AbortSignal, isRelevant: (spec: CheckSpec) => boolean): () => readonly string[] {
    return this.#checks.recheck(until, isRelevant);
  }

  /** Sets the function to call when a verdict or the set of checks has changed. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  problems(): readonly HealthProblem[] {
    return checkProblems(this.#checks.list());
  }

  finalRestartState(): RestartState {
    return { checks: this.#saved() };
  }

  /** Aborts running probes. The check tags stay unchanged, because the node may rejoin. */
  stop(): Promise<void> {
    clearTimeout(this.#saveTimer);
    if (this.#isUnsaved) this.#save();
    return this.#checks.stop();
  }

  async #probe(spec: CheckSpec, until: AbortSignal): Promise<Probed> {
    try {
      if (spec.http !== undefined) return await httpProbe({ ...spec, ...spec.http }, this.#trust, until);
      switch (spec.kind) {
        case 'tcp':
          return await tcpProbe(spec, until);
        case 'unit':
          return await unitProbe(spec, commandEnvironment(this.#host.env), until);
        default:
          return await this.#run(spec, until);
      }
    } catch (error) {
      return { verdict: 'failing', text: messageOf(error), output: '' };
    }
  }

  /**
   * Runs the check's program with the user, environment and limits that apply to a handler. A timeout kills all
   * processes of the program.
   */
  async #run(spec: CheckSpec, until: AbortSignal): Promise<Probed> {
    const program = this.#host.config().checks.find((check) => check.spec.name === spec.name)?.program;
    if (program === undefined || this.#handlers === undefined || this.#self === undefined)
      throw new Error('the check is no longer configured');
    const about = new Map([
      ['REEVE_CHECK', spec.name],
      ['REEVE_SELF_ADDR', ipText(this.#self().addr) ?? ''],
    ]);
    const { exit, why, output, errors } = await this.#handlers.runQuietly(program, about, until);
    const printed = Buffer.concat([output, errors]).subarray(-OUTPUT_BYTES).toString('utf8');
    const isStuck = exit.type === 'error' && why !== 'finished';
    const late = why === 'timeout' ? `no result within ${spec.timeoutMs / 1_000}s` : undefined;
    const text = late ?? exitText(exit) ?? 'exit status 0';
    const isWarning = exit.type === 'code' && exit.code === spec.warning;
    const isGood = exit.type === 'code' && exit.code === 0;
    const verdict =
      late === undefined && (isGood || isWarning) ? (isGood ? 'passing' : 'warning') : 'failing';
    return { verdict, text, output: printed, isStuck };
  }

  #changed(name: string, verdict: Verdict, text: string): void {
    const { log, history } = this.#host;
    const former = this.#verdicts.get(name);
    this.#verdicts.set(name, verdict);
    if (verdict === former) return;
    this.#isUnsaved = true;
    if (this.#saveTimer === undefined) this.#saveThrottled();
    const level = verdict === 'failing' ? 'WARN' : 'INFO';
    log.write(level, 'agent', oneLine(`Check '${name}' is ${verdict}: ${text}`));
    history.check(name, verdict, text);
  }

  #saveThrottled(): void {
    this.#saveTimer = undefined;
    if (!this.#isUnsaved) return;
    this.#save();
    this.#saveTimer = startTimer(() => this.#saveThrottled(), SAVE_INTERVAL_MS).unref();
  }

  #saved(): object {
    const known = this.#checks.verdicts();
    const verdicts = Object.fromEntries([...this.#verdicts].filter(([name]) => known.has(name)));
    return { at: this.#host.now().getTime(), verdicts };
  }

  #save(): void {
    this.#isUnsaved = false;
    try {
      this.#file?.write(() => [this.#saved()]);
    } catch (error) {
      this.#host.log.write(
        'WARN',
        'agent',
        oneLine(`Cannot save check results for the next start: ${messageOf(error)}`),
      );
    }
  }

  /**
   * Reads the saved verdicts. Verdicts from before the host's last boot are ignored, because the services have
   * restarted since then.
   */
  #read(): ReadonlyMap<string, Verdict> {
    const none = new Map<string, Verdict>();
    try {
      const found = this.#host.restartState?.['checks'] ?? this.#file?.read()?.values[0];
      const { at, verdicts } = (found ?? {}) as Readonly<Record<string, unknown>>;
      const bootedAt = this.#host.now().getTime() - uptime() * 1_000;
      if (typeof at !== 'number' || at < bootedAt) return none;
      const known = Object.entries((verdicts ?? {}) as Readonly<Record<string, unknown>>).flatMap(
        ([name, text]): [string, Verdict][] => {
          const verdict = VERDICTS.find((one) => one === text);
          return verdict === undefined ? [] : [[name, verdict]];
        },
      );
      for (const [name, verdict] of known) this.#verdicts.set(name, verdict);
      return new Map(known);
    } catch {
      return none;
    }
  }
}
