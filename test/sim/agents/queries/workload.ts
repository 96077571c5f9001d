import { CodedError } from '../../../../src/base/errors.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { plainQuery, QUERY_ENDS } from '../../../../src/base/requests.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import type { Agent, AgentEnd } from '../agent.ts';
import { addressesOf, cutFor, type FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import type { ScriptCall, ScriptPlan } from '../programs.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import { pass, type TrialOptions } from '../trial.ts';
import type { Workload } from '../workload.ts';

/** How long after its deadline a query may still start a handler: the rest of its gossip, and a handler's queue. */
const MAX_LATE_MS: Millis = 5_000;
/** These faults hold back a query that is already on its way. */
const DELAYING_FAULTS: readonly FaultName[] = ['suspend', 'stall', 'delayed links', 'reeve restart'];
/** Long enough for the peers to be declared dead, and for the gossip to the dead to end. */
const ISOLATION_MS: Millis = 70_000;
const STOP_MS: Millis = 20_000;

interface Run {
  readonly host: Host;
  /** The number of times that the host's agent had ended before the run, other than by `reeve restart`. */
  readonly life: number;
  readonly startedAt: Millis;
  /** Set once the script has succeeded. */
  response?: string;
}

interface Query {
  readonly id: number;
  readonly targets: readonly string[];
  readonly runs: Run[];
  lateAt: Millis;
}

/**
 * Sends queries, also from hosts that are alone or isolated, and compares what the senders report with what the
 * scripts did. An agent that has crashed or stopped may run a query again that is still being gossiped.
 */
export class QueryWorkload implements Workload {
  readonly #stage: Stage;
  readonly #queries: Query[] = [];
  readonly #lives = new Map<Host, number>();
  #delayedUntil: Millis = 0;

  readonly commands = {
    query: (host: Host) => this.#send(host),
    'queries in isolation': (host: Host) => this.#sendApart(host, 'isolated'),
    'queries while the others stop': (host: Host) => this.#sendApart(host, 'alone'),
  };

  constructor(stage: Stage) {
    this.#stage = stage;
    stage.scripts.set('respond', (call) => this.#run(call));
    for (const host of stage.hosts) {
      host.keepsSnapshot = true;
      host.config.handlers = { respond: { command: ['respond'], events: ['query:ask'] } };
    }
  }

  onFault(fault: FaultName, _host: Host, forMs: Millis): void {
    if (!DELAYING_FAULTS.includes(fault)) return;
    const { now } = this.#stage.world;
    this.#delayedUntil = Math.max(this.#delayedUntil, now + forMs);
    for (const query of this.#queries)
      if (query.lateAt > now) query.lateAt = Math.max(query.lateAt, now + forMs + MAX_LATE_MS);
  }

  onEnd({ host }: Agent, how: AgentEnd): void {
    if (how !== 'restart') this.#lives.set(host, (this.#lives.get(host) ?? 0) + 1);
  }

  /** A query that has stayed in a queue runs only after the members have met again. */
  finish(): Promise<void> {
    return pass(this.#stage, MAX_LATE_MS);
  }

  /** Separates the host from its peers, and sends queries both before and after it has noticed. */
  #sendApart(host: Host, how: 'isolated' | 'alone'): void {
    const stage = this.#stage;
    const { random, hosts } = stage;
    // Most of these commands are plain queries, so that the cluster is often whole.
    if (random.below(10) > 0) {
      this.#send(host);
      return;
    }
    const forMs = how === 'isolated' ? ISOLATION_MS : STOP_MS;
    if (how === 'isolated') cutFor(stage, forMs, separate(addressesOf([host])));
    else for (const other of hosts) if (other !== host && other.isAwake) other.stop(forMs);
    for (const limitMs of [500, forMs, forMs])
      stage.endAfter(random.float() * limitMs, () => this.#send(host));
  }

  #send(host: Host): void {
    const stage = this.#stage;
    const { world, random, hosts } = stage;
    const { agent } = host;
    if (agent === undefined || !agent.isAwake || agent.isExiting) return;
    const timeoutMs = pick(random, [200, 1_000, 3_200]);
    const targets = pick(random, [[], [], [host.name], [pick(random, hosts).name]]);
    const lateAt = Math.max(world.now + timeoutMs, this.#delayedUntil) + MAX_LATE_MS;
    const query: Query = { id: this.#queries.length, targets, runs: [], lateAt };
    this.#queries.push(query);
    host.note?.(`sends query ${query.id} to [${targets}] for ${timeoutMs} ms`);
    const isAlone =
      agent.features.host.cluster.members().filter(({ status }) => status === 'alive').length <= 1;
    stage.count(isAlone ? 'query without a live peer' : 'query with a live peer');
    this.#collect(agent, query, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof CodedError && agent.isExiting)) throw error;
    });
  }

  async #collect({ features }: Agent, query: Query, timeoutMs: Millis): Promise<void> {
    const stage = this.#stage;
    const { world, random } = stage;
    const replies = features.host.cluster.query({
      ...plainQuery('ask', Buffer.from(String(query.id))),
      filterNodes: query.targets,
      timeoutMs,
      until: pick(random, QUERY_ENDS),
      requestAck: true,
      relayFactor: random.below(2),
    });
    let endedAt = world.now;
    const timed = {
      sent: replies.sent,
      get tally() {
        return replies.tally;
      },
      async *[Symbol.asyncIterator]() {
        yield* replies;
        endedAt = world.now;
      },
    };
    const followed =
      random.below(2) === 0
        ? features.handlers.followUp.follow(timed as unknown as typeof replies, false)
        : undefined;
    const responders = new Set<string>();
    for await (const { type, from, payload } of followed ?? replies) {
      if (type !== 'response') continue;
      const text = Buffer.from(payload ?? []).toString();
      stage.count(replies.tally?.answered.includes(from) === false ? 'recovered response' : 'response');
      if (responders.has(from) || !query.runs.some((run) => run.host.name === from && run.response === text))
        stage.fail('true-response', `query ${query.id} reports '${text}' from ${from}`);
      responders.add(from);
    }
    for (const [name, reason] of followed?.tally.reasons ?? []) {
      if (!reason.includes('has not received')) continue;
      stage.count('reason: has not received');
      // The member gave the reason at some time after the query's end, and may have received the query since.
      if (query.runs.some((run) => run.host.name === name && run.startedAt < endedAt))
        stage.fail('true-reason', `${name} denies query ${query.id}, which it has run`);
    }
  }

  #run({ agent: { host }, input }: ScriptCall): ScriptPlan {
    const stage = this.#stage;
    const { world, random } = stage;
    const query = this.#queries[Number(Buffer.from(input).toString())] as Query;
    const run: Run = { host, life: this.#lives.get(host) ?? 0, startedAt: world.now };
    const what = `${host.name} runs query ${query.id}`;
    host.note?.(`runs query ${query.id}`);
    if (query.runs.some((other) => other.host === host && other.life === run.life))
      stage.fail('query-once', `${what} again`);
    if (world.now > query.lateAt) stage.fail('no-late-query', `${what} long after its end`);
    if (query.targets.length > 0 && !query.targets.includes(host.name))
      stage.fail('query-targets', `${what}, which is for ${query.targets}`);
    const output = `run ${query.runs.push(run)} of query ${query.id} on ${host.name}`;
    const code = random.below(8) === 0 ? 1 : 0;
    const onEnd = (isComplete: boolean): void => {
      if (isComplete && code === 0) run.response = output;
    };
    return { tookMs: upTo(random, [5, 5, 400]), code, output, onEnd };
  }
}

/** Queries have a trial of their own, because the long isolations would dominate the other workloads' faults. */
export const QUERY_TRIAL = {
  hosts: 3,
  workloads: [(stage) => new QueryWorkload(stage)],
} satisfies TrialOptions;
