import { hostPort } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import type { DirectMessages } from '../../base/direct.ts';
import type { LamportTime } from '../../base/lamport-time.ts';
import type { Address, Millis, NetworkEffects, OperationId } from '../../base/machine.ts';
import type { Metrics } from '../../base/metrics.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { TraceRecord } from '../../base/trace.ts';
import type { ClusterEvent, MemberInfo } from '../../events/event.ts';
import type { SerfConfig } from '../../serf/config.ts';
import type { Outcome, QueryAnswer, QueryTally, SerfEffects } from '../../serf/effects.ts';
import { Serf } from '../../serf/serf.ts';
import { directMessages } from '../../swim/direct/direct.ts';
import { Swim } from '../../swim/swim.ts';
import { Keyring } from '../../wire/keyring.ts';
import type { Traffic } from '../world/sites.ts';
import type { World } from '../world/world.ts';
import { type CrashOutcome, VirtualDisk } from './disk.ts';
import { nodeConfig, type SimNodeConfig } from './node-config.ts';

/**
 * A simulated node. Its name, configuration, disk and keys survive restarts. Commands are passed to the node's running
 * process. A command that fails throws the state machine's CodedError.
 */
export class SimNode {
  readonly name: string;
  readonly givenConfig: SimNodeConfig;
  readonly disk = new VirtualDisk();
  /** Called inside the state machine when a member is added, changed or removed. */
  onMemberChanged: ((name: string) => void) | undefined;
  readonly #cluster: ClusterContext;
  readonly #random: Random;
  #address: Address;
  #tags: ReadonlyMap<string, string>;
  #keys: readonly Uint8Array[];
  #config: SerfConfig | undefined;
  #serf: Serf | undefined;
  #swim: Swim | undefined;
  #startCount = 0;
  #isPaused = false;
  /** The pending leave operation. The process exits when this operation completes. */
  #leaving: OperationId | undefined;
  /**
   * Deferred calls to the direct channel's listeners. The calls run after the current input has been handled, or when
   * the process resumes.
   */
  readonly #deferred: (() => void)[] = [];

  /** Creates the node without starting it. Call `boot` to start it. */
  constructor(name: string, address: Address, config: SimNodeConfig, cluster: ClusterContext) {
    this.name = name;
    this.givenConfig = config;
    this.#cluster = cluster;
    this.#random = seededRandom(cluster.seed, `disk of ${name}`);
    this.#address = address;
    this.#tags = new Map(Object.entries(config.tags ?? {}));
    this.#keys = config.keys ?? [];
  }

  get address(): Address {
    return this.#address;
  }

  get tags(): ReadonlyMap<string, string> {
    return this.#tags;
  }

  /** True while a process runs, paused or not. */
  get isRunning(): boolean {
    return this.#serf !== undefined;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get startCount(): number {
    return this.#startCount;
  }

  /** The keys on this node's disk, the primary first. */
  get keys(): readonly Uint8Array[] {
    return this.#keys;
  }

  get serf(): Serf {
    assert(this.#serf !== undefined, `${this.name} is not running`);
    return this.#serf;
  }

  /**
   * The SWIM layer of the running process. Invariant checks read incarnations and statuses from this layer.
   */
  get swim(): Swim {
    assert(this.#swim !== undefined, `${this.name} is not running`);
    return this.#swim;
  }

  /**
   * The direct channel of the running process. The channel's listeners are lost when the process stops, so
   * set the listeners again after each `boot`.
   */
  get direct(): DirectMessages {
    return directMessages({
      run: (command) => {
        const results: ReturnType<typeof command>[] = [];
        this.run((now) => results.push(command(now, this.serf.direct)));
        return results[0] as ReturnType<typeof command>;
      },
      defer: (callback) => {
        this.#deferred.push(callback);
        this.#cluster.world.after(0, () => this.#runDeferred());
      },
    });
  }

  /** The configuration of the node's latest process. */
  get config(): SerfConfig {
    assert(this.#config !== undefined, `${this.name} was started`);
    return this.#config;
  }

  /** The traffic totals for this node's current address. */
  get traffic(): Readonly<Traffic> {
    return this.#cluster.world.traffic(this.#address);
  }

  /** The members that this node knows, in any status, sorted by name. */
  members(): MemberInfo[] {
    return this.serf.members();
  }

  /** The sorted names of the members that this node considers alive. */
  alive(): string[] {
    return this.members().flatMap(({ name, status }) => (status === 'alive' ? [name] : []));
  }

  /** Starts a process, optionally at a new address. Every start after the first counts as a `restart` fault. */
  boot(address: Address = this.#address): void {
    assert(this.#serf === undefined, `${this.name} is running already`);
    const { world } = this.#cluster;
    this.#startCount += 1;
    if (this.#startCount > 1) world.count('restart', address);
    if (hostPort(address) !== hostPort(this.#address)) world.count('new-address', address);
    this.#address = address;
    this.#cluster.notify((watcher) => watcher.started?.(this));
    world.add(address, (network, random) => this.#build(address, network, random));
  }

  /** Crashes the process or its whole host. `disk` selects the state of the snapshot file afterwards. */
  crash(options: { readonly disk?: CrashOutcome; readonly powerLoss?: boolean } = {}): void {
    const { disk = 'kept', powerLoss = false } = options;
    const { world } = this.#cluster;
    world.kill(this.#address, { powerLoss });
    this.disk.crash(world.now, disk, this.#random);
    if (this.givenConfig.snapshot !== false) world.count(`disk-${disk}`, this.#address);
    this.#ended('crashed');
  }

  pause(): void {
    this.#isPaused = true;
    this.#cluster.world.pause(this.#address);
  }

  resume(): void {
    this.#isPaused = false;
    this.#cluster.world.resume(this.#address);
    this.#runDeferred();
  }

  /** Joins through other nodes or addresses. The operation's outcome is `joined`. */
  join(to: readonly (SimNode | Address)[]): OperationId {
    const targets = to.map((target) => {
      const address = target instanceof SimNode ? target.address : target;
      return { address, label: hostPort(address) };
    });
    return this.run((now, operation) => this.serf.join(now, operation, targets, { ignoreOld: false }));
  }

  /** Leaves gracefully; the process then exits. */
  leave(isGone = false): OperationId {
    this.#cluster.notify((watcher) => watcher.leaving?.(this));
    this.#leaving = this.run((now, id) => this.serf.leave(now, id, isGone));
    return this.#leaving;
  }

  forceLeave(name: string, prune = false): OperationId {
    this.#cluster.notify((watcher) => watcher.removing?.(this, name, prune));
    return this.run((now, id) => this.serf.forceLeave(now, id, name, prune));
  }

  /** Broadcasts a user event. Returns false if the event is rejected because of backpressure. */
  userEvent(name: string, payload: Uint8Array | null): boolean {
    let hasCapacity = false;
    this.#cluster.world.command(this.#address, (now) => {
      hasCapacity = this.serf.canSendEvent(now);
      if (!hasCapacity) return;
      const { nextTime } = this.serf.userEventLog;
      this.#cluster.notify((watcher) => watcher.sending?.(this, nextTime));
      this.serf.userEvent(now, name, payload, false);
    });
    return hasCapacity;
  }

  setTags(tags: Readonly<Record<string, string>>): OperationId {
    const wanted = new Map(Object.entries(tags));
    const operation = this.run((now, id) => this.serf.setTags(now, id, wanted));
    this.#tags = wanted;
    this.#cluster.notify((watcher) => watcher.retagged?.(this));
    return operation;
  }

  /** Runs an arbitrary command on the state machine. Watchers receive the outcome under the operation's ID. */
  run(call: (now: Millis, operation: OperationId) => void): OperationId {
    const operation = this.#cluster.nextOperation();
    this.#cluster.world.command(this.#address, (now) => call(now, operation));
    return operation;
  }

  #build(address: Address, network: NetworkEffects, random: Random): Serf {
    const { world, logs, notify } = this.#cluster;
    const keyring = this.#keys.length === 0 ? undefined : new Keyring(this.#keys, this.#keys[0]);
    const config = nodeConfig(this.name, address, this.givenConfig, {
      tags: this.#tags,
      keyring,
      earlier: this.givenConfig.snapshot === false ? undefined : this.disk.boot(world.now),
      persistKeyring: (keys) => {
        this.#keys = keys;
        return undefined;
      },
    });
    this.#config = config;
    const life = this.#startCount;
    const serf = new Serf({
      config,
      random,
      effects: this.#effects(network, life),
      metrics: SOUND,
      trace: logs ? { note: (record) => notify((watcher) => watcher.logged?.(this, record)) } : undefined,
      createSwim: (options) => {
        const swim = new Swim(options);
        this.#swim = swim;
        return swim;
      },
    });
    this.#serf = serf;
    return serf;
  }

  #effects(network: NetworkEffects, life: number): SerfEffects {
    const { world, notify } = this.#cluster;
    return {
      ...network,
      publish: (event) => {
        world.addToDigest(event.type);
        notify((watcher) => watcher.published?.(this, event));
      },
      memberChanged: (name) => this.onMemberChanged?.(name),
      settle: (operation, outcome) => {
        notify((watcher) => watcher.settled?.(this, operation, outcome));
        if (operation === this.#leaving) this.#endLater(life, 'left');
      },
      answer: (query, answer, tally) => notify((watcher) => watcher.answered?.(this, query, answer, tally)),
      record: (line) => this.disk.record(world.now, line),
      evict: () => this.#endLater(life, 'evicted'),
    };
  }

  #runDeferred(): void {
    while (!this.#isPaused && this.#deferred.length > 0) this.#deferred.shift()?.();
  }

  #endLater(life: number, how: NodeEnd): void {
    this.#cluster.world.after(0, () => {
      if (this.#startCount !== life || this.#serf === undefined) return;
      this.#cluster.world.command(this.#address, (now) => this.#serf?.shutdown(now));
      this.#end(how);
    });
  }

  #end(how: NodeEnd): void {
    this.disk.close();
    this.#cluster.world.stop(this.#address);
    this.#ended(how);
  }

  #ended(how: NodeEnd): void {
    this.#serf = undefined;
    this.#swim = undefined;
    this.#deferred.length = 0;
    this.#leaving = undefined;
    this.#isPaused = false;
    this.#cluster.notify((watcher) => watcher.ended?.(this, how));
  }
}

/** A metrics sink that throws if a value is negative, infinite or NaN. */
const SOUND: Metrics = {
  count: isSound,
  sample: isSound,
  gauge: isSound,
  timed: (_name, work) => work(),
};

function isSound(name: string, value: number): void {
  if (!(value >= 0 && value < Number.POSITIVE_INFINITY)) throw new Error(`measured ${name}: ${value}`);
}

export type NodeEnd = 'crashed' | 'left' | 'evicted';

/**
 * Observes the nodes of a cluster. A watcher often runs inside a state machine, so a watcher must not call
 * any state machine. The current time is `cluster.world.now`.
 */
export interface Watcher {
  /** Called when a node starts or restarts. */
  started?(node: SimNode): void;
  retagged?(node: SimNode): void;
  /** Called before a node begins to leave. */
  leaving?(node: SimNode): void;
  /** Called before a node force-leaves a member. */
  removing?(node: SimNode, name: string, prune: boolean): void;
  /** Called before a node sends a user event with this Lamport time. */
  sending?(node: SimNode, ltime: LamportTime): void;
  published?(node: SimNode, event: ClusterEvent): void;
  settled?(node: SimNode, operation: OperationId, outcome: Outcome): void;
  /** Called with each reply to a query, and with undefined when the query ends. */
  answered?(node: SimNode, operation: OperationId, answer: QueryAnswer | undefined, tally?: QueryTally): void;
  ended?(node: SimNode, how: NodeEnd): void;
  /** Called with each log record, if the cluster was created with `log`. */
  logged?(node: SimNode, record: TraceRecord): void;
}

export interface ClusterContext {
  readonly world: World;
  readonly seed: number;
  readonly logs: boolean;
  readonly notify: (call: (watcher: Watcher) => void) => void;
  readonly nextOperation: () => OperationId;
}
