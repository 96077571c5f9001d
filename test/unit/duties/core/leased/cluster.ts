import { seededRandom } from '../../../../../src/base/random.ts';
import { Duties, type DutyState } from '../../../../../src/duties/core/duties.ts';
import type { Duty } from '../../../../../src/duties/core/duty.ts';
import type { DutyRule } from '../../../../../src/duties/core/ownership.ts';
import { LEASE_REQUEST_TOPIC } from '../../../../../src/duties/core/paxos-lease/messages.ts';
import type { VoterState } from '../../../../../src/duties/core/paxos-lease/voter.ts';
import { VoterService } from '../../../../../src/duties/core/paxos-lease/voter-service.ts';
import { MIN_RESEND_MS } from '../../../../../src/duties/core/rank-election.ts';
import {
  decodeRankMessage,
  encodeRankMessage,
  RANK_TOPIC,
} from '../../../../../src/duties/core/rank-messages.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { clusterFacts } from '../../../../support/member.ts';
import { host, rule } from '../../samples.ts';

const LATENCY_MS = 1;
const GOSSIP_MS = 500;
const SUSPECT_MS = 1_500;
const FAIL_MS = 5_000;

export type RuleChanges = Partial<DutyRule> | undefined;

/** An agent with the real duty and voter logic. Its gossip is a model that copies tags and times out. */
export class TestAgent {
  readonly name: string;
  duties: Duties | undefined;
  /** True from the start of `acquired` to the end of `lost`. */
  isWorking = false;
  isPaused = false;
  /** True for a Serf agent or an older agent, which does not vote. */
  isOld = false;
  lostMs = 50;
  /** The output of the `rank` command, or undefined if the command fails. */
  rank: string | undefined;
  tags: Record<string, string> = {};
  /** Undefined if the agent is only a voter. */
  changes: RuleChanges;
  readonly #cluster: TestCluster;
  readonly #heard = new Map<string, { at: number; tags: Record<string, string> }>();
  #saved: DutyState | undefined;
  #votes: VoterState | undefined = { votes: [], evictedEpoch: 0 };
  #vote: (from: string, payload: Uint8Array) => void = () => undefined;
  #isNotifying = false;
  #isRanking = false;
  #wakeAt = Number.POSITIVE_INFINITY;

  constructor(cluster: TestCluster, name: string, changes: RuleChanges) {
    this.#cluster = cluster;
    this.name = name;
    this.changes = changes;
    this.start();
  }

  get duty() {
    return this.duties?.get('vip');
  }

  get lease() {
    return this.duties?.leases.get('vip');
  }

  get #rules(): DutyRule[] {
    return this.changes === undefined ? [] : [rule(this.changes)];
  }

  start(saved = this.#saved): void {
    const cluster = this.#cluster;
    const send = (to: string, topic: string, payload: Uint8Array): void =>
      cluster.send(this.name, to, topic, payload);
    const onMessage = (_topic: string, listener: (from: string, payload: Uint8Array) => void): void => {
      this.#vote = listener;
    };
    const save = (onEnd: (isSaved: boolean) => void): void => {
      this.#votes = voter.durableState();
      this.#after(0, () => onEnd(true));
    };
    const voter: VoterService = new VoterService({
      direct: { send, onMessage },
      now: () => cluster.now,
      state: this.#votes,
      save,
    });
    const duties = new Duties(cluster.now, this.#rules, saved, { random: cluster.random, send });
    this.duties = duties;
    this.#heard.clear();
    this.#isRanking = false;
    this.#isNotifying = false;
    this.#wakeAt = Number.POSITIVE_INFINITY;
    const poll = (): void => {
      this.#gossip();
      this.evaluate();
      this.#after(GOSSIP_MS, poll);
    };
    this.#after(1, poll);
  }

  /** Kills the agent. Its work continues, unless the host loses power. */
  kill({ withHost = true } = {}): void {
    this.#saved = this.duties?.savedState(this.#cluster.now);
    this.duties = undefined;
    if (withHost) this.isWorking = false;
  }

  restart(downMs: number): void {
    const cluster = this.#cluster;
    this.lease?.prepareRestart(cluster.now);
    this.#follow();
    cluster.runUntil(() => this.lease?.isExtending !== true);
    const { leases = [], ...state } = (this.duties as Duties).savedState(cluster.now, true);
    this.kill({ withHost: false });
    cluster.run(downMs);
    const left = [...leases].map(
      ([name, one]) => [name, { ...one, heldForMs: (one.heldForMs ?? 0) - downMs }] as const,
    );
    this.start({ ...state, leases: new Map(left) });
  }

  reload(changes: RuleChanges): void {
    this.changes = changes;
    this.duties?.configure(this.#cluster.now, this.#rules);
    this.evaluate();
  }

  take(): string | undefined {
    this.evaluate();
    const refusal = this.duties?.take('vip');
    this.#follow();
    return refusal;
  }

  receive(from: string, topic: string, payload: Uint8Array): void {
    this.#after(LATENCY_MS, () => {
      if (this.isOld) return;
      if (topic === LEASE_REQUEST_TOPIC) this.#vote(from, payload);
      else if (topic === RANK_TOPIC) this.#receiveRank(from, payload);
      else this.duties?.leases.receive(this.#cluster.now, from, topic, payload);
      this.#follow();
    });
  }

  evaluate(): void {
    const { now } = this.#cluster;
    const others = [...this.#heard].map(
      ([name, { at, tags }]): MemberInfo =>
        host(name, tags, { status: now - at > FAIL_MS ? 'failed' : 'alive' }),
    );
    const suspects = [...this.#heard].filter(([, { at }]) => now - at > SUSPECT_MS && now - at <= FAIL_MS);
    this.duties?.evaluate(now, {
      ...clusterFacts([host(this.name, this.#announced), ...others]),
      self: this.name,
      wall: 1e12 + now,
      suspects: new Set(suspects.map(([name]) => name)),
      exchanges: others.length,
      nobodyToJoin: false,
    });
    this.#follow();
  }

  get #announced(): Record<string, string> {
    return { duties: '', ...this.tags, ...Object.fromEntries(this.duties?.tags ?? []) };
  }

  #gossip(): void {
    const cluster = this.#cluster;
    for (const other of cluster.agents) {
      if (other === this || other.duties === undefined || other.isPaused) continue;
      if (!cluster.isCut(other.name, this.name))
        this.#heard.set(other.name, { at: cluster.now, tags: other.#announced });
    }
  }

  #receiveRank(from: string, payload: Uint8Array): void {
    const message = decodeRankMessage(payload);
    if (message !== undefined) this.duty?.election.receive(this.#cluster.now, from, message);
    this.evaluate();
  }

  /** Sends the messages of the election, and runs `rank` when the election needs it. */
  #followElection({ election, supervision }: Duty): void {
    const cluster = this.#cluster;
    for (const { to, message } of election.takeMessages())
      cluster.send(this.name, to, RANK_TOPIC, encodeRankMessage(message));
    if (this.#isRanking || (!election.needsRun && election.wakeAt === undefined)) return;
    this.#isRanking = true;
    this.#after(MIN_RESEND_MS, () => {
      this.#isRanking = false;
      if (election.needsRun) {
        cluster.events.push(`${this.name} rank`);
        supervision.record('rank', this.rank === undefined ? 'no data' : undefined);
        election.endRun(cluster.now, this.rank);
      }
      this.evaluate();
    });
  }

  #follow(): void {
    const { duties, duty } = this;
    const cluster = this.#cluster;
    if (duties === undefined) return;
    const at = duties.leases.nextDeadline;
    if (at < this.#wakeAt) {
      this.#wakeAt = at;
      this.#after(Math.max(1, at - cluster.now), () => {
        if (this.#wakeAt !== at) return;
        this.#wakeAt = Number.POSITIVE_INFINITY;
        duties.leases.tick(cluster.now);
        this.#follow();
      });
    }
    if (duty !== undefined) this.#followElection(duty);
    const transition = duty?.pendingTransition;
    if (duty === undefined || transition === undefined || this.#isNotifying) return;
    this.#isNotifying = true;
    duty.beginNotify();
    if (transition === 'acquired' || this.isWorking)
      cluster.events.push(`${this.name} ${transition === 'lost' ? duty.loss.reason : transition}`);
    if (transition === 'acquired') this.isWorking = true;
    this.#after(transition === 'lost' ? this.lostMs : 10, () => {
      this.#isNotifying = false;
      if (transition === 'lost') this.isWorking = false;
      if (duty.pendingTransition === transition) duty.endNotify(transition);
      this.evaluate();
    });
  }

  /** Runs an action later in this process. A paused process runs it when it continues. */
  #after(ms: number, action: () => void): void {
    const { duties } = this;
    this.#cluster.after(ms, () => {
      if (duties === undefined || duties !== this.duties) return;
      if (this.isPaused) this.#after(200, action);
      else action();
    });
  }
}

/** Agents in virtual time. */
export class TestCluster {
  now = 0;
  readonly random = seededRandom(31);
  readonly agents: TestAgent[] = [];
  /** Each run of `acquired`, and the reason of each `lost` that stopped work, such as `a acquired` and `a handover`. */
  events: string[] = [];
  /** The largest number of agents that have worked at the same time. */
  maxWorking = 0;
  messages = 0;
  lossRate = 0;
  isCut: (from: string, to: string) => boolean = () => false;
  readonly #queue: { readonly at: number; readonly action: () => void }[] = [];

  add(name: string, changes: RuleChanges): TestAgent {
    const agent = new TestAgent(this, name, changes);
    this.agents.push(agent);
    return agent;
  }

  get working(): TestAgent[] {
    return this.agents.filter(({ isWorking }) => isWorking);
  }

  isolate({ name }: TestAgent): void {
    this.isCut = (from, to) => (from === name) !== (to === name);
  }

  heal(): void {
    this.isCut = () => false;
  }

  send(from: string, to: string, topic: string, payload: Uint8Array): void {
    this.messages += 1;
    if (from !== to && (this.isCut(from, to) || this.random.float() < this.lossRate)) return;
    this.agents.find(({ name }) => name === to)?.receive(from, topic, payload);
  }

  after(ms: number, action: () => void): void {
    const at = this.now + ms;
    this.#queue.splice(this.#queue.findLastIndex((one) => one.at <= at) + 1, 0, { at, action });
  }

  run(ms: number): void {
    const end = this.now + ms;
    while ((this.#queue[0]?.at ?? Number.POSITIVE_INFINITY) <= end) this.#step();
    this.now = end;
  }

  /** Returns the virtual time that has passed. */
  runUntil(isDone: () => boolean): number {
    const start = this.now;
    while (!isDone()) {
      if (this.now - start > 60_000 || this.#queue.length === 0)
        throw new Error(`Timed out after ${this.events}`);
      this.#step();
    }
    return this.now - start;
  }

  #step(): void {
    const next = this.#queue.shift();
    this.now = next?.at ?? this.now;
    next?.action();
    this.maxWorking = Math.max(this.maxWorking, this.working.length);
  }
}
