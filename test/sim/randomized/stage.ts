import { unreachable } from '../../../src/base/assert.ts';
import { CodedError } from '../../../src/base/errors.ts';
import type { Address, Millis, OperationId } from '../../../src/base/machine.ts';
import { type Random, seededRandom, shuffle } from '../../../src/base/random.ts';
import { plainQuery } from '../../../src/base/requests.ts';
import type { ClusterEvent } from '../../../src/events/event.ts';
import type { Outcome } from '../../../src/serf/effects.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { NodeEnd, SimNode, Watcher } from '../../../src/sim/cluster/node.ts';
import {
  blockInbound,
  blockOutbound,
  IDEAL_CONDITIONS,
  separate,
} from '../../../src/sim/world/network/conditions.ts';
import type { QueryAsked } from '../checks/messages.ts';
import { RETRY_JOIN_MS } from './bound.ts';
import { strangersOf } from './disconnected-nodes.ts';
import { keepHistory } from './history.ts';
import { keyOf } from './keys.ts';
import { settingsOf } from './node-settings.ts';
import { changeKeys, forceLeave } from './operators.ts';
import type { Action, Scenario } from './scenario.ts';

/** An evicted agent restarts after this delay, as under a service manager with a backoff. */
const EVICTED_RESTART_MS = 30_000;
/** If a node is still leaving when it is due to return, its restart is retried after this delay. */
const STILL_LEAVING_MS = 500;
/** The number of members that an operator passes to a join. */
const JOIN_TARGETS = 3;
const PARTITION = { separate, deafen: blockInbound, mute: blockOutbound } as const;

type Crash = Extract<Action, { type: 'crash' }>;

/**
 * Executes a scenario. It performs the steps, reverts temporary faults, and acts as the operator, for example
 * by retrying a join that reached no member.
 */
export class Stage implements Watcher {
  readonly cluster: SimCluster;
  /** The user events that `tell` has sent, with their senders. */
  readonly told: { readonly name: string; readonly node: string; readonly at: Millis }[] = [];
  /** Called when a query is sent. */
  onQuery: ((node: SimNode, asked: QueryAsked) => void) | undefined;
  readonly #scenario: Scenario;
  readonly #random: Random;
  /** The nodes that should be running after the faults end. */
  readonly #wanted = new Set<string>();
  readonly #joins = new Map<OperationId, { readonly node: SimNode; readonly life: number }>();
  #moves = 0;
  #marks = 0;

  constructor(scenario: Scenario, options: { readonly log?: boolean } = {}) {
    this.#scenario = scenario;
    this.#random = seededRandom(scenario.seed, 'schedule');
    this.cluster = new SimCluster({
      seed: scenario.seed,
      log: options.log ?? false,
      limits: scenario.limits ?? {},
    });
    keepHistory(this.cluster);
    this.cluster.watch(this);
  }

  /** Makes every node respond to the queries whose names come from `mark`. */
  published(node: SimNode, event: ClusterEvent): void {
    if (event.type !== 'query' || !event.name.startsWith('q')) return;
    const { startCount: lives } = node;
    const { world } = this.cluster;
    world.after(0, () => {
      if (!node.isRunning || node.startCount !== lives || node.isPaused) return;
      world.command(node.address, (now) => node.serf.respond(now, event.id, new Uint8Array([1])));
    });
  }

  /** The nodes that should be running after the faults end. */
  get wanted(): readonly SimNode[] {
    return this.cluster.nodes.filter((node) => this.#wanted.has(node.name));
  }

  /** Starts a new node, which joins through others. */
  arrive(name: string): void {
    if (this.cluster.nodes.some((node) => node.name === name)) return;
    const node = this.cluster.add(name, settingsOf(this.#scenario, this.cluster.nodes.length));
    this.#wanted.add(name);
    this.#join(node);
  }

  /** Returns a unique name for an event or a query. */
  mark(kind: 'e' | 'q'): string {
    this.#marks += 1;
    return `${kind}${this.#marks}`;
  }

  /** Schedules all steps of the fault phase, which starts now. */
  begin(): void {
    for (const { at, action } of this.#scenario.steps)
      this.cluster.world.after(at, () => this.perform(action));
  }

  /** Reverts all faults, and restarts the stopped nodes that should be running. */
  calm(): void {
    const { world } = this.cluster;
    world.heal();
    Object.assign(world.conditions, IDEAL_CONDITIONS);
    for (const node of this.cluster.nodes) {
      world.setClockRate(node.address, 1);
      if (node.isPaused) node.resume();
      if (!node.isRunning && this.#wanted.has(node.name)) this.#restart(node, false);
    }
  }

  /**
   * Rejoins the nodes that are disconnected from the rest, as an operator would. They cannot recover
   * automatically: nodes cannot find each other if they have no direct or indirect knowledge of each other,
   * or only an outdated address, and no node reconnects to members that left.
   */
  introduce(): void {
    const running = this.wanted.filter((node) => node.isRunning && node.serf.state === 'alive');
    for (const node of strangersOf(running)) this.#join(node);
  }

  /** Makes a node leave gracefully. */
  leave(node: SimNode): void {
    if (node.serf.state !== 'alive') return;
    this.#wanted.delete(node.name);
    node.leave();
  }

  /** Restarts a stopped node at a new address. */
  returnElsewhere(node: SimNode): void {
    this.#wanted.add(node.name);
    this.#restart(node, true, true);
  }

  /** Performs an action, or skips it if it no longer applies. */
  perform(action: Action): void {
    const { world } = this.cluster;
    switch (action.type) {
      case 'weather':
        Object.assign(world.conditions, IDEAL_CONDITIONS, action.weather);
        world.after(action.forMs, () => Object.assign(world.conditions, IDEAL_CONDITIONS));
        return;
      case 'partition': {
        this.#marks += 1;
        const name = `partition ${this.#marks}`;
        world.partition(PARTITION[action.kind](this.#addressesOf(action.nodes)), name);
        world.after(action.forMs, () => world.heal(name));
        return;
      }
      case 'clog': {
        const [from, to] = [this.#find(action.from), this.#find(action.to)];
        if (from !== undefined && to !== undefined) world.clog(from.address, to.address, action.forMs);
        return;
      }
      case 'arrive':
        this.arrive(action.node);
        return;
      default:
        this.#performAt(action);
    }
  }

  settled(_node: SimNode, operation: OperationId, outcome: Outcome): void {
    const join = this.#joins.get(operation);
    if (join === undefined) return;
    this.#joins.delete(operation);
    if (outcome.type === 'joined' && outcome.contacted > 0) return;
    this.cluster.world.after(RETRY_JOIN_MS, () => this.#join(join.node, join.life));
  }

  ended(node: SimNode, how: NodeEnd): void {
    if (how !== 'evicted') return;
    this.cluster.world.after(EVICTED_RESTART_MS, () => {
      if (!node.isRunning && this.#wanted.has(node.name)) this.#restart(node, true);
    });
  }

  #performAt(action: Exclude<Action, { type: 'weather' | 'partition' | 'clog' | 'arrive' }>): void {
    const { world } = this.cluster;
    const node = this.#find(action.type === 'force-leave' ? action.by : action.node);
    if (node === undefined || !node.isRunning) return;
    const { startCount: lives } = node;
    switch (action.type) {
      case 'pause':
        if (node.isPaused) return;
        node.pause();
        world.after(action.forMs, () => {
          if (node.startCount === lives && node.isPaused) node.resume();
        });
        return;
      case 'clock-rate':
        world.setClockRate(node.address, action.rate);
        world.after(action.forMs, () => world.setClockRate(node.address, 1));
        return;
      case 'clock-step':
        world.stepClock(node.address, action.ms);
        return;
      case 'crash':
        this.#crash(node, action);
        return;
      default:
        if (!node.isPaused && node.serf.state === 'alive') this.#operate(node, action);
    }
  }

  #operate(
    node: SimNode,
    action: Extract<
      Action,
      { type: 'leave' | 'force-leave' | 'user-event' | 'query' | 'tags' | 'install-key' }
    >,
  ): void {
    switch (action.type) {
      case 'leave': {
        this.leave(node);
        const { returnAfterMs, newAddress = false } = action;
        if (returnAfterMs === undefined) return;
        this.#wanted.add(node.name);
        const { startCount: lives } = node;
        const comeBack = (): void => {
          if (!this.#wanted.has(node.name)) return;
          if (!node.isRunning) this.#restart(node, true, newAddress);
          else if (node.startCount === lives) this.cluster.world.after(STILL_LEAVING_MS, comeBack);
        };
        this.cluster.world.after(returnAfterMs, comeBack);
        return;
      }
      case 'force-leave':
        if (this.#find(action.node)?.isRunning !== true) forceLeave(node, action.node);
        return;
      case 'user-event':
        for (let i = 0; i < action.count; i += 1) this.tell(node, new Uint8Array(action.bytes));
        return;
      case 'query':
        this.ask(node, action.only, action.relayFactor);
        return;
      case 'tags':
        node.setTags(action.tags);
        return;
      case 'install-key':
        tolerating(() => changeKeys(node, { action: 'install', key: keyOf(this.#scenario.seed, 1).base64 }));
        return;
      default:
        unreachable(action);
    }
  }

  /** Sends a user event with a unique name from a node, and returns the name. */
  tell(node: SimNode, payload: Uint8Array | null = null): string {
    const name = this.mark('e');
    this.told.push({ name, node: node.name, at: this.cluster.world.now });
    node.userEvent(name, payload);
    return name;
  }

  /**
   * Sends a query to all nodes, or to those in `only`. Returns undefined if the node's limits or protocol
   * version reject the query.
   */
  ask(node: SimNode, only: readonly string[] = [], relayFactor = 0): OperationId | undefined {
    const timeoutMs = node.serf.defaultQueryTimeoutMs;
    return tolerating(() => {
      const asked = { filterNodes: only, relayFactor, requestAck: true, timeoutMs };
      const query = { ...plainQuery(this.mark('q'), null), ...asked };
      const operation = node.run((now, id) => node.serf.query(now, id, query));
      this.onQuery?.(node, { operation, timeoutMs, only });
      return operation;
    });
  }

  #crash(node: SimNode, { disk, powerLoss, restartAfterMs, newAddress }: Crash): void {
    node.crash({ disk, powerLoss });
    if (restartAfterMs === undefined) {
      this.#wanted.delete(node.name);
      return;
    }
    this.cluster.world.after(restartAfterMs, () => {
      if (!node.isRunning && this.#wanted.has(node.name)) this.#restart(node, disk === 'lost', newAddress);
    });
  }

  /** Restarts a node. With a snapshot, it rejoins automatically. Otherwise, an operator joins it. */
  #restart(node: SimNode, joins: boolean, moves = false): void {
    if (moves) this.#moves += 1;
    const address: Address = moves ? { ip: `10.200.0.${this.#moves}`, port: 7946 } : node.address;
    node.boot(address);
    const { previousNodes } = node.config;
    if (joins || previousNodes.alive.length + previousNodes.failed.length === 0) this.#join(node);
  }

  #join(node: SimNode, life: number = node.startCount): void {
    if (!node.isRunning || node.startCount !== life || node.serf.state !== 'alive') return;
    if (node.isPaused) {
      this.cluster.world.after(RETRY_JOIN_MS, () => this.#join(node, life));
      return;
    }
    const others = this.wanted.filter((other) => other !== node && other.isRunning);
    shuffle(others, this.#random);
    if (others.length === 0) return;
    this.#joins.set(node.join(others.slice(0, JOIN_TARGETS)), { node, life });
  }

  #find(name: string): SimNode | undefined {
    return this.cluster.nodes.find((node) => node.name === name);
  }

  #addressesOf(names: readonly string[]): Address[] {
    return names.flatMap((name) => this.#find(name)?.address ?? []);
  }
}

/** Ignores coded errors, because a request that a limit rejects is not a bug in the node. */
function tolerating<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return undefined;
  }
}
