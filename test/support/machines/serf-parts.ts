import type { Millis } from '../../../src/base/machine.ts';
import type { Metrics } from '../../../src/base/metrics.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { TraceRecord } from '../../../src/base/trace.ts';
import type { ClusterEvent } from '../../../src/events/event.ts';
import type { LamportClock } from '../../../src/serf/clocks/lamport.ts';
import type { SwimPort } from '../../../src/serf/context.ts';
import { SerfContext } from '../../../src/serf/context.ts';
import type { SerfEffects } from '../../../src/serf/effects.ts';
import { EventOrder } from '../../../src/serf/events/order.ts';
import type { EventPipeline } from '../../../src/serf/events/pipeline.ts';
import type { SerfQueues } from '../../../src/serf/events/queues.ts';
import { StaleEvents } from '../../../src/serf/events/stale.ts';
import { UserEvents } from '../../../src/serf/events/user-events.ts';
import { MemberStatuses } from '../../../src/serf/members/statuses.ts';
import { SerfMembers } from '../../../src/serf/members/table.ts';
import { encodeTags } from '../../../src/serf/members/tags.ts';
import type { MemberFacts } from '../../../src/swim/delegate.ts';
import { type SerfOverrides, serfConfig } from './serf-node.ts';

/** Facts of a member at 10.0.0.`host`:7946. */
export function facts(name: string, host = 1, tags: Readonly<Record<string, string>> = {}): MemberFacts {
  return {
    name,
    addr: Uint8Array.of(10, 0, 0, host),
    port: 7946,
    meta: encodeTags(new Map(Object.entries(tags)), 5),
    vsn: Uint8Array.of(1, 5, 2, 2, 5, 5),
    address: { ip: `10.0.0.${host}`, port: 7946 },
  };
}

/** A context for testing one part of the Serf layer. It only records the part's effects. */
export interface Bench {
  readonly context: SerfContext;
  /** The Lamport clock for intents. Events and queries have their own clocks. */
  readonly clock: LamportClock;
  readonly deadlines: SerfContext['deadlines'];
  readonly counters: SerfContext['counters'];
  readonly events: ClusterEvent[];
  readonly sent: Uint8Array[];
  readonly log: TraceRecord[];
  /** Log lines as Serf prints them. */
  texts(): string[];
  /** Returns `type name` for each member event, and only the name for other events. */
  eventSummaries(): string[];
  /** Runs everything that is due at `now`. */
  wake(now: Millis): void;
  readonly pipeline: Pick<EventPipeline, 'accept' | 'order' | 'stale'>;
  readonly queues: Pick<SerfQueues, 'add' | 'keepEvents'>;
}

export interface BenchOptions extends SerfOverrides {
  readonly metrics?: Metrics | undefined;
  /** The local node's name; `me` by default. */
  readonly name?: string;
  readonly effects?: Partial<SerfEffects>;
  /** Overrides parts of the interface to the SWIM layer. */
  readonly port?: object;
}

const nothing = (): void => {};

/** Creates a bench for a node at 10.0.0.100. Every Lamport clock is at 1, as after a start. */
export function bench(settings: BenchOptions = {}): Bench {
  const { name = 'me', effects = {}, port = {}, metrics, ...config } = settings;
  const events: ClusterEvent[] = [];
  const sent: Uint8Array[] = [];
  const log: TraceRecord[] = [];
  const context = new SerfContext({
    config: serfConfig(name, { ip: '10.0.0.100', port: 7946 }, config),
    random: seededRandom(1),
    effects: effects as SerfEffects,
    metrics,
    trace: { note: (record) => void log.push(record) },
  });
  context.connect({
    addTombstone: nothing,
    sendUser: nothing,
    members: new Map(),
    mover: { moved: undefined, hasMoved: () => false },
    self: { facts: facts(name, 100) },
    ...port,
  } as unknown as SwimPort);
  return {
    context,
    clock: context.clocks.member,
    deadlines: context.deadlines,
    counters: context.counters,
    events,
    sent,
    log,
    texts: () => log.map((record) => record.text ?? record.message),
    eventSummaries: () =>
      events.map((event) =>
        'members' in event ? `${event.type} ${event.members.map((m) => m.name).join()}` : event.name,
      ),
    wake: (now) => {
      for (let due = context.deadlines.take(now); due !== undefined; due = context.deadlines.take(now))
        due(now);
    },
    pipeline: {
      accept: (_now, event) => void events.push(event),
      stale: new StaleEvents(),
      order: new EventOrder(context, nothing),
    },
    queues: { add: (_queue, message) => void sent.push(message), keepEvents: nothing },
  };
}

/** Creates the member table's status rules on a bench. */
export function statusesOn({
  context,
  queues,
  pipeline,
}: Pick<Bench, 'context' | 'queues' | 'pipeline'>): MemberStatuses {
  return new MemberStatuses(context, {
    queues,
    pipeline,
    table: new SerfMembers(1),
    unknownMemberLeft: nothing,
  });
}

export function userEventsOn({
  context,
  queues,
  pipeline,
}: Pick<Bench, 'context' | 'queues' | 'pipeline'>): UserEvents {
  return new UserEvents(context, queues, pipeline, { synced: nothing, seen: nothing, eventNames: nothing });
}
