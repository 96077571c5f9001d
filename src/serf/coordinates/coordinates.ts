import { CodedError, messageOf, WireError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { ClusterEvent } from '../../events/event.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMemberView } from '../members/table.ts';
import { decodePingPayload, encodePingPayload } from './ping-payload.ts';
import { CoordinateClient } from './vivaldi/client.ts';
import { COORDINATE_DEFAULTS } from './vivaldi/config.ts';
import { type Coordinate, distance } from './vivaldi/coordinate.ts';

/** The members' network coordinates, which are exchanged in acks (serf.md 17). */
export class Coordinates {
  readonly #context: SerfContext;
  readonly #members: Pick<SerfMemberView, 'get'>;
  /** Absent when coordinates are disabled. */
  readonly #client: CoordinateClient | undefined;

  constructor(context: SerfContext, members: Pick<SerfMemberView, 'get'>) {
    this.#context = context;
    this.#members = members;
    if (context.config.disableCoordinates) return;
    const { random, counters } = context;
    this.#client = new CoordinateClient({ random, counters, config: COORDINATE_DEFAULTS });
  }

  /** The number of times that this node's coordinate was reset. Undefined if coordinates are disabled. */
  get resets(): number | undefined {
    return this.#client?.resets;
  }

  /** The payload for this node's acks. The payload is valid only until the next ack is encoded or decoded. */
  ackPayload(): Uint8Array | undefined {
    return this.#client === undefined ? undefined : encodePingPayload(this.#client.current);
  }

  /** Records the round-trip time of a direct ping. `payload` is the ack's payload and may be empty. */
  observeRtt(name: string, rttMs: Millis, payload: Uint8Array): void {
    if (this.#client === undefined || payload.length === 0 || this.#members.get(name) === undefined) return;
    const other = this.#read(name, payload);
    if (other === undefined) return;
    const { metrics } = this.#context.counters;
    const before = metrics === undefined ? undefined : this.#client.coordinate;
    const problem = this.#client.update(name, other, rttMs);
    if (problem !== undefined) {
      this.#context.log('TRACE', 'Rejected coordinate', `Rejected coordinate from ${name}: ${problem}`, {
        member: name,
      });
    } else if (before !== undefined) {
      const movedMs = distance(before, this.#client.current) * 1000;
      // If a peer sends an extreme coordinate, `movedMs` can be infinite or NaN.
      if (Number.isFinite(movedMs)) metrics?.sample('serf.coordinate.adjustment-ms', movedMs);
    }
  }

  /** Discards the coordinates of members that were removed from the member table. */
  see(_now: Millis, event: ClusterEvent): void {
    if (event.type !== 'member-reap') return;
    for (const { name } of event.members) this.#client?.forget(name);
  }

  /**
   * Returns a member's coordinate, or undefined if the coordinate is unknown. Throws ERR_COORDINATES_DISABLED if
   * coordinates are disabled.
   */
  get(name: string): Coordinate | undefined {
    if (this.#client === undefined) {
      throw new CodedError('ERR_COORDINATES_DISABLED', 'Coordinates are disabled');
    }
    return name === this.#context.self ? this.#client.coordinate : this.#client.peer(name);
  }

  #read(name: string, payload: Uint8Array): Coordinate | undefined {
    try {
      return decodePingPayload(payload);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#context.counters.add(`drop:${error.code}`);
      const message = 'ack payload is unusable';
      const why =
        error.code === 'ping-version'
          ? messageOf(error)
          : `Failed to decode coordinate from ping: ${messageOf(error)}`;
      this.#context.log('ERR', message, why, { member: name });
      return undefined;
    }
  }
}
