import type { Agent, AgentEnd } from '../agent.ts';
import type { ScriptCall, ScriptPlan } from '../programs.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import { isWebRole, type List } from './list.ts';
import { describeRun, eventOf, type Run, runOf } from './run.ts';

export const isIdle = ({ features }: Agent): boolean =>
  features.runner.handlers.every(({ status }) => status.state === 'idle');

/** Simulates the scripts that maintain the lists. A script may be slow, fail or hang. Each run is checked when it starts. */
export class ListScripts {
  isFaulty = false;
  /** The runs for joins and catch-up events. A state sync may cause other events even in a stable cluster. */
  readonly runs: { readonly list: List; readonly run: Run }[] = [];
  #latest: Agent | undefined;
  readonly #stage: Stage;
  readonly #failureRate: number;
  /** The active runs, without those of crashed agents. */
  readonly #active = new Set<Run>();
  #lastEntryRun: Run | undefined;
  /** The members that have been alive since the queues were last empty, so that no earlier leave can be waiting. */
  readonly #alive = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#failureRate = pick(stage.random, [0, 0.1, 0.3]);
  }

  observe(agent: Agent): void {
    const { directory } = agent.features.host.cluster;
    for (const name of this.#alive) if (directory.member(name)?.status !== 'alive') this.#alive.delete(name);
    if (this.#active.size > 0 || agent.isExiting) return;
    for (const { name } of this.#stage.allHosts)
      if (!this.#alive.has(name) && directory.member(name)?.status === 'alive' && isIdle(agent))
        this.#alive.add(name);
  }

  onEnd(how: AgentEnd): void {
    this.#alive.clear();
    if (how !== 'restart') this.#active.clear();
  }

  /** The script's arguments are the handler's name, its `concurrency` and, for an entry, a third word. */
  start(list: List, call: ScriptCall): ScriptPlan {
    const run = runOf(call);
    const { handler, type } = run;
    if (!type.startsWith('member-')) return { tookMs: 1 };
    const stage = this.#stage;
    const { agent } = call;
    const { host } = agent;
    const concurrency = call.args[1];
    const names = run.lines.map(({ name }) => name);
    const [event, what] = [eventOf(run), describeRun(run)];
    this.#active.add(run);
    this.#latest = agent;
    if (type === 'member-join' || run.isCatchUp) this.runs.push({ list, run });
    stage.count(`handler run on ${event}`);
    host.note?.(`runs ${what}`);
    if ([...this.#active].filter((other) => other.handler === handler).length > Number(concurrency))
      stage.fail('handler-concurrency', `${host.name} runs ${what} beyond a concurrency of ${concurrency}`);
    if (call.args[2] !== undefined && host.config['serial_event_handlers']) {
      if (this.#lastEntryRun !== undefined && this.#active.has(this.#lastEntryRun))
        stage.fail(
          'handler-concurrency',
          `${host.name} runs ${what} during ${describeRun(this.#lastEntryRun)}`,
        );
      this.#lastEntryRun = run;
    }
    // A live member with another role gets a leave from a selective list, even if a reload has since widened the selection.
    const departed = run.lines.filter(({ role }) => type !== 'member-leave' || isWebRole(role));
    if (/^catch-up member-(leave|reap)/.test(event) && departed.some(({ name }) => this.#alive.has(name)))
      stage.fail('no-leave-for-live', `${host.name} runs ${what}, although it knows of no departure`);
    if (type === 'member-join') for (const name of names) list.forgotten.delete(name);
    const plan = this.#plan(list);
    const finish = list.begin(run);
    const onEnd = (isComplete: boolean): void => {
      const isOrphan = !this.#active.delete(run) && agent !== this.#latest;
      const isOk = isComplete && plan.code === undefined;
      // A script may fail before or after it has changed the file.
      finish({ hasWritten: isOk || stage.random.below(3) === 0, isOrphan });
      host.note?.(`${what} has ${isOk ? 'succeeded' : 'failed'}; the list is ${list.names}`);
    };
    return { ...plan, onEnd };
  }

  #plan({ kind }: List): ScriptPlan {
    const { random } = this.#stage;
    const tookMs = upTo(random, this.isFaulty ? [20, 20, 1_000, 6_000] : [20]);
    if (!this.isFaulty || kind.settings?.isReliable || random.float() >= this.#failureRate) return { tookMs };
    return random.below(3) === 0 ? { tookMs: Number.POSITIVE_INFINITY } : { tookMs, code: 1 };
  }
}
