import { EPHEMERAL_TAG } from '../../../../src/events/ephemeral.ts';
import type { SavedRoster } from '../../../../src/serf/config.ts';
import { Roster } from '../../../../src/serf/members/roster/roster.ts';
import { MemberStatuses } from '../../../../src/serf/members/statuses.ts';
import { SerfMembers } from '../../../../src/serf/members/table.ts';
import type {
  LeaveIntent,
  PushPullState,
  SharedAbsence,
  SharedDeparture,
  SharedRoster,
} from '../../../../src/serf/messages.ts';
import { type BenchOptions, bench, facts } from '../../../support/machines/serf-parts.ts';

export const TOMBSTONE_MS = 200_000;
export const RECONNECT_MS = 300_000;
/** The member clock of a node that has just been created. */
export const CLOCK = 21;
export const WEB = facts('web', 3);
export const EPHEMERAL_WEB = facts('web', 3, { [EPHEMERAL_TAG]: '1' });
export const PEER_STORE = {
  initial: [],
  awaited: [],
  willReturn: true,
  isDetached: false,
  met() {},
  save() {},
};

export const STOP = { willReturn: true };
export const DRAIN = { willReturn: true, isGone: true };
export const REMOVAL = { isGone: true };

/** A recorded stop of `web`. */
export function departure(fields: Partial<SharedDeparture> = {}): SharedDeparture {
  return { node: 'web', ltime: 10, isGone: false, ageSeconds: 0, willReturn: undefined, ...fields };
}

/** A confirmed failure of `web` in a peer's roster. */
export function absence(fields: Partial<SharedAbsence> = {}): SharedAbsence {
  const { addr, port, meta, vsn } = WEB;
  return {
    node: 'web',
    addr,
    port,
    meta,
    vsn,
    isStopped: false,
    ltime: 0,
    absentMs: 5_000,
    unconfirmedMs: 0,
    ...fields,
  };
}

export function peerState(fields: Partial<PushPullState> = {}): PushPullState {
  return {
    ltime: 0,
    eventLTime: 0,
    queryLTime: 0,
    statusLTimes: new Map(),
    leftMembers: [],
    events: [],
    ...fields,
  };
}

/** The member table, departures and roster of the node `me`, without a network. The test calls their methods directly. */
export function steppedNode({
  saved,
  port,
  effects,
  ...options
}: BenchOptions & { saved?: SavedRoster } = {}) {
  const saves: SavedRoster[] = [];
  const changed: string[] = [];
  const discarded: string[] = [];
  const swimNames = new Map<string, object>();
  const swim = { size: 2, counts: { suspect: 0 }, get: (name: string) => swimNames.get(name) };
  const on = bench({
    tombstoneTimeoutMs: TOMBSTONE_MS,
    reconnectTimeoutMs: RECONNECT_MS,
    lastTimes: { member: CLOCK - 1, event: 0, query: 0 },
    peerStore: { ...PEER_STORE, roster: saved, saveRoster: (next) => void saves.push(next) },
    effects: effects ?? { memberChanged: (name) => void changed.push(name) },
    port: { members: swim, ...port },
    ...options,
  });
  const table = new SerfMembers(1);
  table.add(facts('me', 100), 'alive');
  const roster: Roster = new Roster(
    on.context,
    table,
    () => statuses.departures,
    (name) => discarded.push(name),
  );
  const statuses = new MemberStatuses(on.context, {
    table,
    roster,
    queues: on.queues,
    pipeline: {
      accept: (now, event) => {
        on.pipeline.accept(now, event);
        roster.see(now, event);
      },
    },
    unknownMemberLeft() {},
  });
  const intent = (fields: Partial<LeaveIntent> = {}, now = 0) =>
    statuses.leaveIntent(now, { node: 'web', ltime: 10, prune: false, ...fields });
  return {
    ...on,
    table,
    roster,
    statuses,
    departures: statuses.departures,
    swim,
    swimNames,
    saves,
    changed,
    discarded,
    intent,
    fail(member = WEB, now = 0) {
      statuses.joined(now, member);
      statuses.gone(now, member.name);
    },
    leave(kind: Partial<LeaveIntent>, member = WEB) {
      statuses.joined(0, member);
      intent({ node: member.name, ...kind });
      statuses.gone(0, member.name);
    },
    mergeRoster(fields: Partial<SharedRoster>, state: Partial<PushPullState> = {}) {
      roster.merge(
        0,
        peerState({ roster: { absent: [], isComplete: false, completeMs: 0, ...fields }, ...state }),
      );
    },
    expected: () => roster.expected().map(({ name, status }) => `${name} ${status}`),
    /** Returns undefined if no save was pending. */
    flush(now = 0) {
      roster.flush(now);
      return saves.splice(0).at(-1);
    },
  };
}

export type SteppedNode = ReturnType<typeof steppedNode>;

/** A roster that was saved 10 s ago, while `web` was alive. */
export function savedRoster(fields: Partial<SavedRoster> = {}): SavedRoster {
  return { members: [{ ...WEB, absentMs: undefined }], departures: [], ageMs: 10_000, ...fields };
}

/** A node that started at time 0 with a saved roster, and has no pending save. */
export function restartedNode(saved: Partial<SavedRoster> = {}, options: BenchOptions = {}): SteppedNode {
  const node = steppedNode({ saved: savedRoster(saved), ...options });
  node.roster.start(0);
  node.flush();
  node.changed.length = 0;
  return node;
}
