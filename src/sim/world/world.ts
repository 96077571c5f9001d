import { hostPort } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import type { Address, Millis, NetworkEffects, StreamId } from '../../base/machine.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { type FaultCounts, type FaultName, FaultTally } from './faults.ts';
import { Hosts, MAX_INBOX_BYTES, type WorldContext, type WorldObserver } from './hosts.ts';
import type { Cut, NetworkConditions } from './network/conditions.ts';
import { Network } from './network/network.ts';
import { Connections } from './network/streams.ts';
import { type Host, Sites, type Startable, type Traffic } from './sites.ts';
import { Timeline } from './time/timeline.ts';
import { TraceHash } from './trace-hash.ts';

export type { NetworkConditions } from './network/conditions.ts';
export type { Startable } from './sites.ts';

/** The maximum number of datagrams in the queue of a clogged link. The queue is similar to a router's queue. */
const CLOG_DATAGRAMS = 1_000;

/** Buffer limits. Datagrams beyond a limit are dropped and counted. */
export interface WorldLimits {
  /** Maximum datagram bytes buffered for a paused process. The default is 2 MiB. */
  readonly inboxBytes?: number;
  /** Maximum datagrams queued on a clogged link. The default is 1,000. */
  readonly clogDatagrams?: number;
}

/**
 * Runs state machines in virtual time, passing every byte through the real codec. One seed determines all randomness.
 * Simultaneous events run in the order in which they were scheduled.
 */
export class World {
  /** Receives every simulation event, for printing traces. If undefined, tracing has no cost. */
  observer: WorldObserver | undefined;
  readonly #timeline = new Timeline();
  readonly #sites = new Sites();
  readonly #hash = new TraceHash();
  readonly #tally = new FaultTally();
  readonly #seed: number;
  readonly #hosts: Hosts;
  readonly #network: Network;
  readonly #connections: Connections;

  constructor(seed: number, limits: WorldLimits = {}) {
    this.#seed = seed;
    const world: WorldContext = {
      seed,
      timeline: this.#timeline,
      hash: this.#hash,
      fault: (fault, from, to) => this.count(fault, from, to),
      observer: () => this.observer,
    };
    this.#hosts = new Hosts(world, limits.inboxBytes ?? MAX_INBOX_BYTES);
    this.#network = new Network(world, this.#hosts, limits.clogDatagrams ?? CLOG_DATAGRAMS);
    this.#connections = new Connections(world, this.#network, this.#hosts);
  }

  get now(): Millis {
    return this.#timeline.now;
  }

  /** The default network conditions; individual links may override these conditions. */
  get conditions(): NetworkConditions {
    return this.#network.conditions;
  }

  get faults(): FaultCounts {
    return this.#tally.counts;
  }

  /** A digest of all inputs so far, in order. Identical runs have the same digest. */
  get hash(): string {
    return this.#hash.digest;
  }

  addToDigest(text: string): void {
    this.#hash.text(text);
  }

  /** Counts a fault. Also called for faults injected outside this class, such as a restart or a torn write. */
  count(fault: FaultName, from?: Address, to?: Address): void {
    this.#tally.add(fault);
    this.observer?.({ type: 'fault', at: this.now, fault, from, to });
  }

  /** Adds a process and starts its state machine now. The address must be free. */
  add<M extends Startable>(address: Address, build: (effects: NetworkEffects, random: Random) => M): M {
    const site = this.#sites.intern(address);
    assert(site.host === undefined, `a node is already running at ${hostPort(address)}`);
    let host: Host | undefined;
    const self = (): Host => {
      assert(host !== undefined, 'a state machine must not produce effects before it starts');
      return host;
    };
    const effects: NetworkEffects = {
      sendDatagram: (to, bytes) => this.#sendDatagram(self(), to, bytes),
      openStream: (to) => this.#openStream(self(), to),
      writeStream: (id, bytes) => this.#connections.write(self(), id, bytes),
      closeStream: (id) => this.#connections.close(self(), id),
    };
    const machine = build(effects, seededRandom(this.#seed, `node ${hostPort(address)} ${site.boots}`));
    host = this.#hosts.start(site, machine);
    this.#hosts.begin(host);
    return machine;
  }

  /** Runs a command on the state machine at an address. `now` is that node's local time. */
  command(address: Address, call: (now: Millis) => void): void {
    this.#hosts.command(this.#find(address), call);
  }

  /** Kills the process and frees its address. The process's streams are reset, unless the whole host lost power. */
  kill(address: Address, options: { readonly powerLoss?: boolean } = {}): void {
    const { powerLoss = false } = options;
    this.#end(address, powerLoss);
    this.count(powerLoss ? 'power-loss' : 'crash', address);
  }

  /** Like `kill`, but for a normal exit, which is not counted as a fault. */
  stop(address: Address): void {
    this.#end(address, false);
  }

  /** Pauses a process, as SIGSTOP does. The kernel buffers the data that arrives for the process. */
  pause(address: Address): void {
    const host = this.#find(address);
    if (host.state !== 'up') return;
    this.#hosts.pause(host);
    this.count('pause', address);
  }

  /** Resumes a paused process. The process receives the buffered data before its timers run. */
  resume(address: Address): void {
    const host = this.#find(address);
    if (host.state === 'paused') this.#hosts.resume(host);
  }

  /**
   * Blocks or unblocks a process. A blocked process runs its timers, but its datagrams and stream input are
   * queued.
   */
  setBlocked(address: Address, isBlocked: boolean): void {
    this.#hosts.setBlocked(this.#find(address), isBlocked);
  }

  /** The current local time at an address. */
  localTime(address: Address): Millis {
    return this.#sites.intern(address).clock.at(this.now);
  }

  /**
   * Sets the clock rate at an address. A rate above 1 makes the clock run fast, and 0 stops the clock. The rate
   * survives restarts.
   */
  setClockRate(address: Address, rate: number): void {
    const site = this.#sites.intern(address);
    if (rate === site.clock.rate) return;
    if (rate !== 1) this.count(rate === 0 ? 'clock-stall' : 'clock-rate', address);
    site.clock.setRate(this.now, rate);
    if (site.host !== undefined) this.#hosts.rearm(site.host);
  }

  /** Makes the clock at an address jump ahead, as it does after the host was suspended. */
  stepClock(address: Address, ms: Millis): void {
    const site = this.#sites.intern(address);
    this.count('clock-step', address);
    site.clock.step(this.now, ms);
    if (site.host !== undefined) this.#hosts.rearm(site.host);
  }

  /**
   * Blocks traffic wherever `cut` returns true. Datagrams are dropped and streams stall. Partitions with different
   * names apply at the same time. A new partition replaces an existing partition with the same name.
   */
  partition(cut: Cut, name = ''): void {
    this.#network.cut(name, cut);
  }

  /** True if a partition blocks this direction. */
  isCut(from: Address, to: Address): boolean {
    return this.#network.isCut(from, to);
  }

  /** Ends the named partition, or all partitions if no name is given. */
  heal(name?: string): void {
    this.#network.heal(name);
  }

  /** Overrides the conditions for one direction of one link; undefined removes the override. */
  link(from: Address, to: Address, conditions: Partial<NetworkConditions> | undefined): void {
    this.#network.link(this.#sites.intern(from), this.#sites.intern(to), conditions);
  }

  /** Blocks one direction of a link for `forMs`. Traffic is queued up to a limit and delivered afterwards. */
  clog(from: Address, to: Address, forMs: Millis): void {
    this.#network.clog(this.#sites.intern(from), this.#sites.intern(to), this.now + forMs);
  }

  /** Resets all connections of the process at an address, without stopping the process. */
  resetStreams(address: Address): void {
    this.#connections.resetAll(this.#find(address));
  }

  traffic(address: Address): Readonly<Traffic> {
    return this.#sites.intern(address).traffic;
  }

  /** Schedules an action. The action runs outside any state machine and may therefore issue commands. */
  after(delayMs: Millis, action: () => void): void {
    this.#timeline.push(this.now + Math.max(0, delayMs), action);
  }

  run(ms: Millis): void {
    this.#timeline.runTo(this.now + ms);
  }

  /** Runs the next event, if it is due by the time `until`. Otherwise advances the clock to `until` and returns false. */
  step(until: Millis): boolean {
    const isDue = this.#timeline.nextAt <= until;
    if (isDue) this.#timeline.step();
    else this.#timeline.runTo(until);
    return isDue;
  }

  /**
   * Runs until `done` returns true. Returns the elapsed time, or undefined if `limitMs` passed first. By default,
   * `done` is called after every event. If `everyMs` is set, `done` is called only at that interval, which suits
   * expensive checks.
   */
  runUntil(done: () => boolean, limitMs: Millis, everyMs: Millis = 0): Millis | undefined {
    const from = this.now;
    const limit = from + limitMs;
    while (!done()) {
      if (everyMs > 0) {
        if (this.now >= limit) return undefined;
        this.run(Math.min(everyMs, limit - this.now));
        continue;
      }
      if (this.#timeline.nextAt > limit) return undefined;
      this.#timeline.step();
    }
    return this.now - from;
  }

  #find(address: Address): Host {
    const host = this.#sites.find(address)?.host;
    assert(host !== undefined, `no host at ${hostPort(address)}`);
    return host;
  }

  #end(address: Address, isSilent: boolean): void {
    const host = this.#find(address);
    this.#hosts.end(host);
    host.site.isPoweredOff = isSilent;
    this.#connections.abandon(host, isSilent);
  }

  #sendDatagram(host: Host, to: Address, bytes: Uint8Array): void {
    const { site } = host;
    if (host.state === 'blocked') this.#hosts.hold(host, () => this.#sendDatagram(host, to, bytes));
    if (host.state === 'down' || host.state === 'blocked') return;
    site.traffic.datagramsOut += 1;
    site.traffic.datagramBytesOut += bytes.length;
    this.#network.send(this.now, site, this.#sites.intern(to), bytes);
  }

  #openStream(host: Host, to: Address): StreamId {
    host.site.traffic.streamsOpened += 1;
    return this.#connections.open(host, this.#sites.intern(to));
  }
}
