import { type Backoff, backoffMs } from '../../../base/backoff.ts';
import type { Millis, StreamFailure, StreamId, StreamInput } from '../../../base/machine.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import type { FaultName } from '../faults.ts';
import type { Hosts, WorldContext } from '../hosts.ts';
import type { Host, Site, StreamEnd } from '../sites.ts';
import { exponential, type Network } from './network.ts';

/** TCP's backoffs for retrying a connection and for retransmitting data. */
const CONNECT_RETRY: Backoff = { firstMs: 1_000, maxMs: 30_000 };
const SEND_RETRY: Backoff = { firstMs: 200, maxMs: 30_000 };
/**
 * An injected reset occurs within this many bytes of the start of a stream, so that the reset always interrupts a
 * push/pull.
 */
const CUT_WITHIN_BYTES = 2_000;

/**
 * Simulates TCP-like connections, which keep data in order and lose none. During a partition, a connection keeps
 * retrying until one end gives up.
 */
export class Connections {
  readonly #world: WorldContext;
  readonly #network: Network;
  readonly #hosts: Pick<Hosts, 'stream'>;
  readonly #random: Random;

  constructor(world: WorldContext, network: Network, hosts: Pick<Hosts, 'stream'>) {
    this.#world = world;
    this.#network = network;
    this.#hosts = hosts;
    this.#random = seededRandom(world.seed, 'network streams');
  }

  open(from: Host, to: Site): StreamId {
    const near = newEnd(from);
    this.#connect(near, to, 1);
    return near.id;
  }

  write(from: Host, id: StreamId, bytes: Uint8Array): void {
    const end = from.ends.get(id);
    if (end !== undefined) this.#queue(end, { type: 'data', bytes });
  }

  close(from: Host, id: StreamId): void {
    const end = from.ends.get(id);
    if (end === undefined) return;
    from.ends.delete(id);
    this.#queue(end, { type: 'ended' });
  }

  /**
   * Resets the connections of a dead process. If the host is down too, `isSilent` is set and no reset
   * is sent.
   */
  abandon(host: Host, isSilent: boolean): void {
    for (const end of host.ends.values()) if (!isSilent) this.#reset(end);
    host.ends.clear();
  }

  /** Resets every connection of a host, as a restarting firewall does. */
  resetAll(host: Host): void {
    for (const end of [...host.ends.values()]) {
      this.#reset(end);
      this.#arrive(end, { type: 'failed', why: 'reset' });
    }
  }

  /** Opens the connection, retrying until traffic can pass in both directions. */
  #connect(near: StreamEnd, to: Site, attempt: number): void {
    const from = near.host;
    if (to.isPoweredOff || this.#isBlocked(from.site, to)) {
      this.#fault('stream-stall', from.site, to);
      this.#later(backoffMs(CONNECT_RETRY, attempt), () => {
        if (isOpen(near)) this.#connect(near, to, attempt + 1);
      });
      return;
    }
    this.#later(this.#delay(from.site, to), () => {
      if (!isOpen(near)) return;
      const { host } = to;
      const isRefused = this.#chance(this.#network.conditionsOf(from.site, to).streamRefuse);
      if (isRefused) this.#fault('stream-refused', from.site, to);
      if (host === undefined || isRefused) this.#fail(near, to, 'refused');
      else this.#accept(near, host);
    });
  }

  #accept(near: StreamEnd, host: Host): void {
    const from = near.host.site;
    const far = newEnd(host);
    near.far = far;
    far.far = near;
    const conditions = this.#network.conditionsOf(from, host.site);
    if (this.#chance(conditions.streamCut)) {
      near.budget = { left: this.#random.below(CUT_WITHIN_BYTES) };
      far.budget = near.budget;
    } else if (this.#chance(conditions.streamHalfOpen)) {
      (this.#random.below(2) === 0 ? near : far).isBlackholed = true;
      this.#fault('stream-half-open', from, host.site);
    }
    this.#hosts.stream(host, far.id, { type: 'accepted', from: from.address });
    this.#later(this.#delay(host.site, from), () => this.#arrive(near, { type: 'opened' }));
    this.#flush(near);
  }

  #queue(end: StreamEnd, input: StreamInput): void {
    end.pending.push(input);
    if (end.far !== undefined && !end.isRetrying) this.#flush(end);
  }

  #flush(end: StreamEnd): void {
    const { far } = end;
    if (far === undefined) return;
    if (end.isBlackholed || end.host.state === 'down') {
      end.pending.length = 0;
      return;
    }
    while (end.pending.length > 0) {
      if (this.#isBlocked(end.host.site, far.host.site)) {
        this.#retry(end, far);
        return;
      }
      end.failures = 0;
      this.#transmit(end, far, end.pending.shift() as StreamInput);
    }
  }

  #retry(end: StreamEnd, far: StreamEnd): void {
    this.#fault('stream-stall', end.host.site, far.host.site);
    end.isRetrying = true;
    this.#later(backoffMs(SEND_RETRY, ++end.failures), () => {
      end.isRetrying = false;
      if (isOpen(far) || isOpen(end)) this.#flush(end);
    });
  }

  #transmit(end: StreamEnd, far: StreamEnd, input: StreamInput): void {
    const bytes = input.type === 'data' ? input.bytes : undefined;
    const { budget } = end;
    const isCut = budget !== undefined && bytes !== undefined && bytes.length > budget.left;
    const sent: StreamInput = isCut ? { type: 'data', bytes: bytes.subarray(0, budget.left) } : input;
    if (budget !== undefined && bytes !== undefined) budget.left = Math.max(0, budget.left - bytes.length);
    end.host.site.traffic.streamBytesOut += bytes?.length ?? 0;
    end.clearAt = Math.max(end.clearAt, this.#world.timeline.now + this.#delay(end.host.site, far.host.site));
    this.#later(end.clearAt - this.#world.timeline.now, () => this.#arrive(far, sent));
    if (!isCut) return;
    this.#fault('stream-cut', end.host.site, far.host.site);
    end.isBlackholed = true;
    this.#later(end.clearAt - this.#world.timeline.now, () => {
      this.#arrive(far, { type: 'failed', why: 'reset' });
      this.#arrive(end, { type: 'failed', why: 'reset' });
    });
  }

  #arrive(end: StreamEnd, input: StreamInput): void {
    if (!isOpen(end)) {
      // If the process is dead, the kernel of its host responds to incoming data with a reset.
      if (end.host.state === 'down' && input.type === 'data') this.#reset(end);
      return;
    }
    if (input.type === 'ended' || input.type === 'failed') end.host.ends.delete(end.id);
    if (input.type === 'data') end.host.site.traffic.streamBytesIn += input.bytes.length;
    this.#hosts.stream(end.host, end.id, input);
  }

  /** Sends a reset to the remote end of the stream, if the remote end is reachable. */
  #reset(end: StreamEnd): void {
    const { far } = end;
    if (far === undefined || this.#isBlocked(end.host.site, far.host.site)) return;
    this.#later(this.#delay(end.host.site, far.host.site), () =>
      this.#arrive(far, { type: 'failed', why: 'reset' }),
    );
  }

  #fail(near: StreamEnd, to: Site, why: StreamFailure): void {
    this.#later(this.#delay(to, near.host.site), () => this.#arrive(near, { type: 'failed', why }));
  }

  #isBlocked(from: Site, to: Site): boolean {
    return this.#network.isCut(from.address, to.address) || this.#network.isCut(to.address, from.address);
  }

  /** The network's delay plus the extra latency of streams, which models retransmissions and slow start. */
  #delay(from: Site, to: Site): Millis {
    const { streamLatencyMs } = this.#network.conditionsOf(from, to);
    let delay = this.#network.delay(this.#world.timeline.now, from, to);
    if (streamLatencyMs > 0) {
      delay += exponential(streamLatencyMs, this.#random);
      this.#fault('stream-slow', from, to);
    }
    return delay;
  }

  #chance(probability: number): boolean {
    return probability > 0 && this.#random.float() < probability;
  }

  #fault(fault: FaultName, from: Site, to: Site): void {
    this.#world.fault(fault, from.address, to.address);
  }

  #later(delayMs: Millis, action: () => void): void {
    const { timeline } = this.#world;
    timeline.push(timeline.now + delayMs, action);
  }
}

function newEnd(host: Host): StreamEnd {
  const end: StreamEnd = {
    host,
    id: host.nextStream,
    far: undefined,
    clearAt: 0,
    pending: [],
    isRetrying: false,
    failures: 0,
    isBlackholed: false,
    budget: undefined,
  };
  host.nextStream += 1;
  host.ends.set(end.id, end);
  return end;
}

function isOpen(end: StreamEnd): boolean {
  return end.host.ends.get(end.id) === end;
}
