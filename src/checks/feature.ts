import { uptime } from 'node:os';
import { join } from 'node:path';
import type { CheckRecord } from '../api/checks.ts';
import { VERDICTS, type Verdict } from '../api/service.ts';
import { messageOf } from '../base/errors.ts';
import type { AgentSettings } from '../config/settings.ts';
import type { AgentTags } from '../feature/agent-tags.ts';
import type { AgentContext } from '../feature/host.ts';
import type { HandlerRunner } from '../handlers/runner.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { commandEnvironment } from '../render/feature.ts';
import { exitText } from '../system/programs.ts';
import { StateFile } from '../system/state-file.ts';
import { SYSTEM_CLOCK, startTimer, type Timer } from '../system/timers.ts';
import { Checks, type Probed } from './checks.ts';
import { httpProbe } from './probes/http.ts';
import { OUTPUT_BYTES, tcpProbe } from './probes/network.ts';
import { TrustStore } from './probes/trust-store.ts';
import { unitProbe } from './probes/unit.ts';
import type { CheckSpec } from './spec.ts';

/** In the state directory: what each check said last, for the first word of the next agent. */
const FILE = 'checks.json';
/** Each save syncs the disk and blocks gossip, so a burst of changes is saved at most this often. */
const SAVE_INTERVAL_MS = 250;

type Context = Pick<AgentContext, 'world' | 'log' | 'history'>;

/** The checks of an agent. They are there before the node, so that its first word says how it is, and look once it runs. */
export class AgentChecks {
  readonly #checks: Checks;
  readonly #context: Context;
  readonly #file: StateFile | undefined;
  readonly #verdicts = new Map<string, Verdict>();
  readonly #trust: TrustStore;
  #saveTimer: Timer | undefined;
  #isUnsaved = false;
  #settings: AgentSettings;
  #handlers: HandlerRunner | undefined;

  constructor(settings: AgentSettings, context: Context, tags: AgentTags) {
    const { state_dir: directory } = settings.config.values;
    this.#settings = settings;
    this.#context = context;
    const warn = (text: string): void => context.log.write('WARN', 'agent', oneLine(text));
    this.#file = directory === '' ? undefined : new StateFile(join(directory, FILE), warn);
    this.#trust = new TrustStore(context.world.env);
    const before = this.#read();
    this.#checks = new Checks(
      {
        clock: SYSTEM_CLOCK,
        date: context.world.now,
        random: Math.random,
        probe: (spec, until) => this.#probe(spec, until),
        onTags: (kept) => {
          try {
            tags.keep('checks', kept);
          } catch (error) {
            context.log.write('ERR', 'agent', oneLine(messageOf(error)));
          }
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
      settings.checks.map(({ spec }) => spec),
      // A service that nobody has looked at yet is not one to rely on.
      (name) => before.get(name) ?? 'failing',
    );
  }

  start(handlers: HandlerRunner): void {
    this.#handlers = handlers;
    this.#checks.start();
  }

  replace(settings: AgentSettings): void {
    this.#settings = settings;
    this.#checks.replace(settings.checks.map(({ spec }) => spec));
  }

  list(): readonly CheckRecord[] {
    return this.#checks.list();
  }

  /** Ends what runs; the tags stay as they are, for the node may come back. */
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
          return await unitProbe(spec, commandEnvironment(this.#context.world.env), until);
        default:
          return await this.#run(spec, until);
      }
    } catch (error) {
      return { verdict: 'failing', text: messageOf(error), output: '' };
    }
  }

  /** Runs a program as a handler's: its user, environment, limits, and nothing left of it after its timeout. */
  async #run(spec: CheckSpec, until: AbortSignal): Promise<Probed> {
    const program = this.#settings.checks.find((check) => check.spec.name === spec.name)?.program;
    if (program === undefined || this.#handlers === undefined) throw new Error('it is configured no more');
    const about = new Map([['REEVE_CHECK', spec.name]]);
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
    const { log, history } = this.#context;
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

  #save(): void {
    this.#isUnsaved = false;
    try {
      const at = this.#context.world.now().getTime();
      const names = this.#settings.checks.map(({ spec }) => spec.name);
      const verdicts = Object.fromEntries([...this.#verdicts].filter(([name]) => names.includes(name)));
      this.#file?.write(() => [{ at, verdicts }]);
    } catch (error) {
      this.#context.log.write('WARN', 'agent', oneLine(`What checks say is not kept: ${messageOf(error)}`));
    }
  }

  /** Nothing from before the host was started: its services were started anew as well. */
  #read(): ReadonlyMap<string, Verdict> {
    const none = new Map<string, Verdict>();
    try {
      const found = this.#file?.read()?.values[0];
      const { at, verdicts } = (found ?? {}) as Readonly<Record<string, unknown>>;
      const bootedAt = this.#context.world.now().getTime() - uptime() * 1_000;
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
