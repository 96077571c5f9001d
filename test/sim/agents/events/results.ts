import { type EventReport, exitCodeOf } from '../../../../src/api/event-results.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import type { ScriptCall, ScriptPlan } from '../programs.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import { pass, passUntil, type TrialOptions } from '../trial.ts';
import type { Action, Workload } from '../workload.ts';

const NAMES = ['deploy', 'restart'];
/** Longer than all faults, queues and retries of a trial. */
const LONG_TIMEOUT_MS: Millis = 600_000;
/** How late a wait may end, apart from clock drift and the stalls of its host. */
const MAX_LATE_MS: Millis = 1_000;

/** Does what `reeve event -wait` does, and returns the last report. */
export async function sendAndWait(
  agent: Agent,
  name: string,
  payload: string,
  timeoutMs: Millis,
  coalesce = false,
): Promise<EventReport> {
  let report = await agent.call('event-send', { name, payload: btoa(payload), coalesce, timeoutMs });
  while (!report.finished) report = await agent.features.operations['event-results']({ id: report.id });
  return report;
}

/**
 * Runs `event -wait`, and compares the results with what the scripts did. Each `succeeded` must have run, exit code 0 must
 * mean that every expected member with a handler has succeeded, and every wait must end by its timeout.
 */
export class ResultWorkload implements Workload {
  readonly commands: Readonly<Record<string, Action>> = {
    'event -wait': (host) => {
      const { random } = this.#stage;
      void this.#wait(host, pick(random, NAMES), pick(random, [500, 5_000, 60_000]), random.below(4) === 0);
    },
  };
  readonly #stage: Stage;
  /** The event name of each handler, by host. */
  readonly #handlers = new Map<Host, readonly string[]>();
  /** Has `HOST HANDLER PAYLOAD` for each script that has exited with 0. */
  readonly #successes = new Set<string>();
  readonly #waits = new Set<{ readonly agent: Agent; endsBy: Millis }>();
  /** The hosts that have lost files, and may therefore not know whom to expect. */
  readonly #forgetful = new Set<Host>();
  #failureRate: number;
  #sent = 0;

  constructor(stage: Stage) {
    const { random, hosts } = stage;
    this.#stage = stage;
    this.#failureRate = pick(random, [0, 0.05, 0.3]);
    stage.scripts.set('on-event', (call) => this.#plan(call));
    for (const host of hosts) {
      const names = host === hosts[0] ? NAMES : pick(random, [NAMES, ['deploy', 'deploy'], ['other']]);
      const blocks = names.map((name, at) => [
        `h${at}`,
        {
          command: ['on-event', String(at)],
          events: [`user:${name}`],
          timeout: '5s',
          retry: { attempts: pick(random, [1, 2]) },
          queue: { limit: pick(random, [2, 1_024]) },
        },
      ]);
      this.#handlers.set(host, names);
      host.config['handlers'] = Object.fromEntries(blocks);
      host.keepsSnapshot = true;
      host.machine.disk.onLoss.push((what) => what === 'any' && this.#forgetful.add(host));
    }
  }

  /** Gives the agents time to save their rosters. */
  isReady(): boolean {
    return this.#stage.world.now > 15_000;
  }

  onFault(fault: string, host: Host, forMs: Millis): void {
    if (fault !== 'stall' && fault !== 'suspend') return;
    for (const wait of this.#waits) if (wait.agent.host === host) wait.endsBy += forMs;
  }

  onEnd(agent: Agent): void {
    for (const wait of this.#waits) if (wait.agent === agent) this.#waits.delete(wait);
  }

  check(): void {
    for (const { agent, endsBy } of this.#waits)
      if (this.#stage.world.now > endsBy)
        this.#stage.fail('wait-ends', `a wait on ${agent.host.name} outlasts its timeout`);
  }

  unsettled() {
    return this.#waits.size === 0 ? undefined : { check: 'wait-ends', text: 'a wait is still open' };
  }

  /** An agent that always reported `unknown` would keep the other invariants. */
  async finish(): Promise<void> {
    const stage = this.#stage;
    this.#failureRate = 0;
    await pass(stage, 60_000);
    let last: EventReport | undefined;
    void this.#wait(pick(stage.random, stage.hosts), 'deploy', LONG_TIMEOUT_MS, false).then((report) => {
      last = report;
    });
    await passUntil(stage, () => last !== undefined, LONG_TIMEOUT_MS / 2);
    if (last === undefined || exitCodeOf(last.members) !== 0)
      stage.fail('healed-succeeds', `a wait in a healthy cluster gives ${JSON.stringify(last)}`);
  }

  #plan({ agent: { host }, args: [handler], input }: ScriptCall): ScriptPlan {
    const { random } = this.#stage;
    const tookMs = upTo(random, [20, 20, 500, 3_000]);
    if (random.float() < this.#failureRate)
      return pick(random, [{ tookMs, code: 3 }, { tookMs: Number.POSITIVE_INFINITY }]);
    const run = `${host.name} ${handler} ${Buffer.from(input).toString().trim()}`;
    return { tookMs, onEnd: (isComplete) => isComplete && this.#successes.add(run) };
  }

  async #wait(
    host: Host,
    name: string,
    timeoutMs: Millis,
    coalesce: boolean,
  ): Promise<EventReport | undefined> {
    const { world, hosts } = this.#stage;
    const agent = host.agent as Agent;
    const { directory } = agent.features.host.cluster;
    const expected = hosts.filter(
      (one) => !this.#forgetful.has(host) || directory.member(one.name)?.status === 'alive',
    );
    const payload = `v${++this.#sent}`;
    const wait = { agent, endsBy: world.now + 1.02 * timeoutMs + MAX_LATE_MS };
    this.#waits.add(wait);
    try {
      const report = await sendAndWait(agent, name, payload, timeoutMs, coalesce);
      host.note?.(`${name} ${payload}: ${JSON.stringify(report.members)}`);
      this.#verify(report, name, payload, expected);
      return report;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#stage.count(`wait ended by ${error.code}`);
      return undefined;
    } finally {
      this.#waits.delete(wait);
    }
  }

  #verify({ members }: EventReport, name: string, payload: string, expected: readonly Host[]): void {
    const stage = this.#stage;
    const runsOn = (host: Host): boolean[] =>
      (this.#handlers.get(host) ?? []).flatMap((taken, at) =>
        taken === name ? this.#successes.has(`${host.name} ${at} ${payload}`) : [],
      );
    for (const member of members) {
      const runs = runsOn(stage.host(member.name));
      stage.count(`result ${member.result}`);
      if (member.result === 'succeeded' && (runs.length === 0 || runs.includes(false)))
        stage.fail('succeeded-ran', `${member.name} has not completed ${name} ${payload}`);
    }
    const code = exitCodeOf(members);
    const missing = expected.find((host) => runsOn(host).includes(false));
    stage.count(`exit code ${code}`);
    if (code === 0 && missing !== undefined)
      stage.fail(
        'exit-zero',
        `${name} ${payload} exits with 0, although ${missing.name} has not completed it`,
      );
  }
}

export const RESULT_TRIAL = { workloads: [(stage) => new ResultWorkload(stage)] } satisfies TrialOptions;
