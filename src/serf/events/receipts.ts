import type { LamportTime } from '../../base/lamport-time.ts';
import type { SerfContext } from '../context.ts';
import type { EventPipeline } from './pipeline.ts';
import type { UserEvents } from './user-events.ts';

/** What a node knows about a user event that has not reached its handlers. */
export type Receipt = 'missing' | 'ignored' | 'coalesced' | 'received';

export interface UserEventLog {
  /** The Lamport time of the next event that this node sends. */
  readonly nextTime: LamportTime;
  receiptOf(ltime: LamportTime, name: string): Receipt;
}

export function userEventLog(
  { clocks }: SerfContext,
  events: UserEvents,
  pipeline: EventPipeline,
): UserEventLog {
  return {
    nextTime: clocks.event.time,
    receiptOf(ltime, name) {
      const event = events.at(ltime).find((one) => one.name === name);
      if (event === undefined) return ltime < events.minTime ? 'ignored' : 'missing';
      return event.coalesce && pipeline.isSuperseded(name, ltime) ? 'coalesced' : 'received';
    },
  };
}
