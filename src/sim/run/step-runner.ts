import { unreachable } from '../../base/assert.ts';
import type { Millis, OperationId } from '../../base/machine.ts';
import { type Random, seededRandom, shuffle } from '../../base/random.ts';
import type { Outcome } from '../../serf/effects.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode, Watcher } from '../cluster/node.ts';
import { type NodeSelector, type Plan, type PlanAction, type PlanStep, stepEnd } from '../plan/plan.ts';
import {
  blockInbound,
  blockOutbound,
  type Cut,
  IDEAL_CONDITIONS,
  type NetworkConditions,
  separate,
} from '../world/network/conditions.ts';
import type { Observer } from './observer.ts';

/** A join that reached no node is retried after this long, as with `retry_join`. */
const RETRY_JOIN_MS = 5_000;
const CUTS = { both: separate, in: blockInbound, out: blockOutbound } as const;

export interface DoneStep {
  readonly step: PlanStep;
  /** The virtual time at which the step began. */
  readonly at: Millis;
  /** The virtual time at which the step's action was undone or its last event was sent. */
  readonly until: Millis;
  /** The affected nodes. */
  readonly members: readonly string[];
  /** The time from `until` to the moment at which all nodes agreed again. Undefined while the nodes disagree. */
  agreedMs: Millis | undefined;
}

export class StepRunner implements Watcher {
  readonly done: DoneStep[] = [];
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #observer: Observer;
  readonly #random: Random;
  readonly #joins = new Map<OperationId, SimNode>();
  readonly #byName = new Map<string, SimNode>();

  constructor(plan: Plan, cluster: SimCluster, observer: Observer) {
    this.#plan = plan;
    this.#cluster = cluster;
    this.#observer = observer;
    this.#random = seededRandom(plan.seed, 'rehearsal');
    cluster.watch(this);
    observer.onAgreed = (now) => {
      for (const step of this.done) if (now >= step.until) step.agreedMs ??= now - step.until;
    };
  }

  /** Adds the next node. Every node except the first joins the cluster through the first node. */
  arrive(): SimNode {
    const node = this.#cluster.add(`n${this.#byName.size + 1}`);
    this.#byName.set(node.name, node);
    const others = this.#cluster.running.filter((other) => other !== node && !other.isPaused);
    const first = others.find(({ name }) => name === 'n1') ?? others[0];
    if (first !== undefined) this.#joins.set(node.join([first]), node);
    return node;
  }

  settled(_node: SimNode, operation: OperationId, outcome: Outcome): void {
    const node = this.#joins.get(operation);
    if (node === undefined) return;
    this.#joins.delete(operation);
    if (outcome.type !== 'joined' || outcome.contacted > 0) return;
    const { startCount: lives } = node;
    this.#cluster.world.after(RETRY_JOIN_MS, () => {
      if (!node.isRunning || node.startCount !== lives || node.isPaused) return;
      const [other] = this.#pick(
        { type: 'count', count: 1 },
        this.#up().filter((peer) => peer !== node),
      );
      if (other !== undefined) this.#joins.set(node.join([other]), node);
    });
  }

  /** Schedules every step, relative to the current virtual time. */
  schedule(): void {
    const { world } = this.#cluster;
    Object.assign(world.conditions, this.#plan.conditions);
    const zero = world.now;
    for (const step of this.#plan.steps) {
      world.after(step.at, () => {
        const members = this.#do(step.action);
        const done: DoneStep = {
          step,
          at: world.now,
          until: zero + stepEnd(step),
          members,
          agreedMs: undefined,
        };
        this.done.push(done);
        // Skip the convergence check for a leave. A leave takes time, so no node has noticed the leave yet.
        if (step.action.type === 'leave') return;
        world.after(done.until - world.now, () => {
          if (this.#observer.views.isAgreed) done.agreedMs ??= 0;
        });
      });
    }
  }

  #do(action: PlanAction): readonly string[] {
    switch (action.type) {
      case 'kill':
        return this.#each(action.who, this.#cluster.running, (node) => this.#kill(node, action));
      case 'restart':
        return this.#each(action.who, this.#dead(), (node) => this.#restart(node));
      case 'pause':
        return this.#pause(action.who, action.forMs);
      case 'resume':
        return this.#each(action.who, this.#paused(), (node) => this.#resume(node));
      case 'leave':
        return this.#each(action.who, this.#up(), (node) => this.#leave(node));
      case 'join':
        return Array.from({ length: action.count }, () => this.#join());
      case 'partition':
        return this.#partition(action);
      case 'heal':
        this.#heal(action.name);
        return [];
      case 'weather':
        this.#setConditions(action.conditions, action.forMs);
        return [];
      case 'event':
        this.#events(action);
        return [];
      default:
        return unreachable(action);
    }
  }

  #kill(node: SimNode, { powerLoss, disk }: Extract<PlanAction, { type: 'kill' }>): void {
    const kind = powerLoss ? 'power-loss' : 'kill';
    this.#observer.propagation.begin(kind, this.#observer.indexOf(node), node.name, this.#now);
    node.crash({ powerLoss, disk });
  }

  #restart(node: SimNode): void {
    node.boot();
    const [other] = this.#pick(
      { type: 'count', count: 1 },
      this.#up().filter((peer) => peer !== node),
    );
    if (other !== undefined) this.#joins.set(node.join([other]), node);
  }

  #pause(who: NodeSelector, forMs: Millis | undefined): string[] {
    return this.#each(who, this.#up(), (node) => {
      const { startCount: lives } = node;
      node.pause();
      this.#observer.falsePositives.paused(node.name);
      if (forMs === undefined) return;
      this.#cluster.world.after(forMs, () => {
        if (node.startCount === lives && node.isPaused) this.#resume(node);
      });
    });
  }

  #resume(node: SimNode): void {
    this.#observer.falsePositives.resumed(node.name, this.#now);
    node.resume();
  }

  #leave(node: SimNode): void {
    this.#observer.propagation.begin('leave', this.#observer.indexOf(node), node.name, this.#now);
    this.#observer.falsePositives.leaves(node.name);
    node.leave();
  }

  #join(): string {
    const node = this.arrive();
    this.#observer.propagation.begin('join', this.#observer.indexOf(node), node.name, this.#now);
    return node.name;
  }

  #partition({ who, name, kind, forMs }: Extract<PlanAction, { type: 'partition' }>): string[] {
    const { world } = this.#cluster;
    const chosen = this.#pick(who, this.#cluster.running);
    const cut: Cut = CUTS[kind](chosen.map(({ address }) => address));
    world.partition(cut, name);
    this.#observer.separated(name, cut, chosen);
    if (forMs !== undefined) world.after(forMs, () => this.#heal(name));
    return chosen.map((node) => node.name);
  }

  #heal(name: string | undefined): void {
    this.#cluster.world.heal(name);
    this.#observer.healed(name);
  }

  #setConditions(conditions: Partial<NetworkConditions>, forMs: Millis | undefined): void {
    const { world } = this.#cluster;
    Object.assign(world.conditions, conditions);
    if (forMs === undefined) return;
    const usual: NetworkConditions = { ...IDEAL_CONDITIONS, ...this.#plan.conditions };
    const before = Object.fromEntries(
      Object.keys(conditions).map((key) => [key, usual[key as keyof NetworkConditions]]),
    ) as Partial<NetworkConditions>;
    world.after(forMs, () => Object.assign(world.conditions, before));
  }

  #events(action: Extract<PlanAction, { type: 'event' }>): void {
    const { world } = this.#cluster;
    for (let i = 0; i < action.count; i += 1) world.after(i * action.everyMs, () => this.#event(action));
  }

  #event({ bytes, from }: Extract<PlanAction, { type: 'event' }>): void {
    const who: NodeSelector =
      from === undefined ? { type: 'count', count: 1 } : { type: 'names', names: [from] };
    const [sender] = this.#pick(who, this.#up());
    if (sender === undefined) return;
    const others = this.#cluster.running.filter((node) => node !== sender);
    const audience = new Map(others.map((node) => [this.#observer.indexOf(node), node.startCount]));
    const name = this.#observer.events.begin(this.#now, audience);
    // If the sender rejects the event, the report shows the event as having reached no node.
    sender.userEvent(name, this.#random.bytes(bytes));
  }

  #each(who: NodeSelector, from: readonly SimNode[], act: (node: SimNode) => void): string[] {
    const chosen = this.#pick(who, from);
    for (const node of chosen) act(node);
    return chosen.map(({ name }) => name);
  }

  /**
   * Selects nodes from the candidates in `from`, and returns the selected nodes in the order in which they
   * were added.
   */
  #pick(who: NodeSelector, from: readonly SimNode[]): SimNode[] {
    if (who.type === 'names') return from.filter(({ name }) => who.names.includes(name));
    const count = who.type === 'count' ? who.count : Math.max(1, Math.round(who.share * from.length));
    const places = from.map((_, place) => place);
    shuffle(places, this.#random);
    const chosen = new Set(places.slice(0, count));
    return from.filter((_, place) => chosen.has(place));
  }

  #up(): SimNode[] {
    return this.#cluster.running.filter((node) => !node.isPaused);
  }

  #paused(): SimNode[] {
    return this.#cluster.running.filter((node) => node.isPaused);
  }

  #dead(): SimNode[] {
    return this.#cluster.nodes.filter((node) => !node.isRunning);
  }

  get #now(): Millis {
    return this.#cluster.world.now;
  }
}
