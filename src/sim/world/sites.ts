import type { Address, Machine, Millis, StreamId, StreamInput } from '../../base/machine.ts';
import { NodeClock } from './time/timeline.ts';

export interface Startable extends Machine {
  start(now: Millis): void;
  /** Called before a timer tick that is overdue by `lateMs`, so that the state machine can detect a stall. */
  lagged?(now: Millis, lateMs: Millis): void;
}

/** The traffic totals of one address, across restarts. For streams, only the payload is counted. */
export interface Traffic {
  datagramsOut: number;
  datagramBytesOut: number;
  datagramsIn: number;
  datagramBytesIn: number;
  streamsOpened: number;
  streamBytesOut: number;
  streamBytesIn: number;
}

/** A running process. */
export interface Host {
  readonly site: Site;
  readonly machine: Startable;
  readonly ends: Map<StreamId, StreamEnd>;
  /** A blocked process runs its timers, but neither sends nor receives. */
  state: 'up' | 'blocked' | 'paused' | 'down';
  /** Input buffered while the process is paused or blocked, in order of arrival. */
  inbox: (() => void)[];
  inboxBytes: number;
  /** Outgoing datagrams queued while the process is blocked, in order. */
  outbox: (() => void)[];
  nextStream: StreamId;
  /** Schedules the next tick at a virtual time. Passing `Infinity` cancels the tick. */
  readonly setWake: (at: Millis) => void;
  /** The deadline for which the wake-up is set, in local time. */
  armed: Millis;
  /**
   * The time at which the process should wake. This time is the later of two times: the deadline, and the
   * time at which the wake-up was set.
   */
  dueAt: Millis;
  /** The local time of the last input. This value never decreases. */
  lastLocal: Millis;
}

/** One end of a stream. `far` is the opposite end. */
export interface StreamEnd {
  readonly host: Host;
  readonly id: StreamId;
  far: StreamEnd | undefined;
  /** The earliest time at which the next bytes may arrive. This lower bound keeps the stream's data in order. */
  clearAt: Millis;
  /** Input that waits for the connection to open or for a partition to end. */
  readonly pending: StreamInput[];
  isRetrying: boolean;
  failures: number;
  /** If true, data sent from this end never arrives. */
  isBlackholed: boolean;
  /** The bytes left until an injected reset cuts the connection. Both ends share this counter. */
  budget: { left: number } | undefined;
}

/**
 * A simulated address. The address continues to exist when its process dies, and a new process may then use the
 * address.
 */
export interface Site {
  /** A sequential ID, assigned when the address is first used. */
  readonly id: number;
  readonly address: Address;
  readonly clock: NodeClock;
  readonly traffic: Traffic;
  host: Host | undefined;
  /** The number of processes started at this address. */
  boots: number;
  /** True if the host has no power. The host then ignores connection attempts instead of refusing them. */
  isPoweredOff: boolean;
}

export class Sites {
  readonly #byIp = new Map<string, Site[]>();
  #count = 0;

  /** Returns the site of an address, or undefined if the address was never used. */
  find({ ip, port }: Address): Site | undefined {
    return this.#byIp.get(ip)?.find(({ address }) => address.port === port);
  }

  /** Returns the site of an address, creating the site on first use. */
  intern(address: Address): Site {
    const known = this.find(address);
    if (known !== undefined) return known;
    const { ip, port } = address;
    const site: Site = {
      id: this.#count,
      address: { ip, port },
      clock: new NodeClock(),
      traffic: noTraffic(),
      host: undefined,
      boots: 0,
      isPoweredOff: false,
    };
    this.#count += 1;
    this.#byIp.set(ip, [...(this.#byIp.get(ip) ?? []), site]);
    return site;
  }
}

export function noTraffic(): Traffic {
  return {
    datagramsOut: 0,
    datagramBytesOut: 0,
    datagramsIn: 0,
    datagramBytesIn: 0,
    streamsOpened: 0,
    streamBytesOut: 0,
    streamBytesIn: 0,
  };
}
