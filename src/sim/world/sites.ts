import type { Address, Machine, Millis, StreamId, StreamInput } from '../../base/machine.ts';
import { NodeClock } from './time/timeline.ts';

export interface Startable extends Machine {
  start(now: Millis): void;
  /** Called before a tick that comes `lateMs` after its deadline, as on a real host. */
  lagged?(now: Millis, lateMs: Millis): void;
}

/** Bytes and messages of one address since the world began, over all its processes. Streams count payload only. */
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
  /** Blocked: it acts on its timers, but nothing it sends leaves and nothing sent to it is read. */
  state: 'up' | 'blocked' | 'paused' | 'down';
  /** What its kernel keeps while it is paused or blocked, in order of arrival. */
  inbox: (() => void)[];
  inboxBytes: number;
  /** Datagrams that leave when it is no longer blocked, in order. */
  outbox: (() => void)[];
  nextStream: StreamId;
  /** Sets or moves the world instant of its next tick; `Infinity` takes it away. */
  readonly setWake: (at: Millis) => void;
  /** The deadline, on its own clock, that its wake is set for. */
  armed: Millis;
  /** When it should wake: a deadline that had passed when it was set is due from then on. */
  dueAt: Millis;
  /** What its clock showed at its last input; never goes back. */
  lastLocal: Millis;
}

/** Our end of a stream, and the other one. */
export interface StreamEnd {
  readonly host: Host;
  readonly id: StreamId;
  far: StreamEnd | undefined;
  /** Bytes never overtake each other: the next ones arrive no earlier than this. */
  clearAt: Millis;
  /** What waits for the connection to open, or for a partition to end. */
  readonly pending: StreamInput[];
  isRetrying: boolean;
  retryMs: Millis;
  /** What this end sends never arrives. */
  isBlackholed: boolean;
  /** Bytes this connection still carries before it is cut; shared by both ends. */
  budget: { left: number } | undefined;
}

/** A permanent address. Its process may die and be replaced. */
export interface Site {
  /** Small and dense, in order of first mention. */
  readonly id: number;
  readonly address: Address;
  readonly clock: NodeClock;
  readonly traffic: Traffic;
  host: Host | undefined;
  /** Processes started here so far. */
  boots: number;
  /** The machine has no power: nothing there refuses a connection. */
  isPoweredOff: boolean;
}

export class Sites {
  readonly #byIp = new Map<string, Site[]>();
  #count = 0;

  /** The site of an address, or undefined when nothing ever ran there. */
  find({ ip, port }: Address): Site | undefined {
    return this.#byIp.get(ip)?.find(({ address }) => address.port === port);
  }

  /** The site of an address, made at its first mention. */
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
