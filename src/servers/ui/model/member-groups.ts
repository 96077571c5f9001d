import type { MemberRecord } from '../../../api/health.ts';
import { MAINT_TAG } from '../../../api/service.ts';
import { userTagsOf } from './search.ts';

/** A group of members with low round-trip times to each other. The members are assumed to be at the same site. */
export interface MemberGroup {
  /**
   * The group's label. The label is either a tag that few members outside this group have, or the common prefix of the
   * members' names. The label is empty if neither exists.
   */
  readonly label: string;
  readonly members: readonly MemberRecord[];
  readonly at: readonly [number, number];
  /** The mean round-trip time from this node; absent for this node's own group. */
  readonly rttMs?: number;
}

interface Placed {
  readonly member: MemberRecord;
  readonly at: readonly [number, number];
}

/** The minimum round-trip time between two sites. */
const APART_MS = 5;
/**
 * Members count as a separate site if their distance from another site is at least this multiple of the distances
 * within that site.
 */
const JUMP = 3;
/** Round-trip differences below this value are treated as measurement noise. */
const NOISE_MS = 0.5;

/** The cluster's sites, largest first. Members without a coordinate are omitted. */
export function memberGroupsOf(members: readonly MemberRecord[]): MemberGroup[] {
  const placed = members.flatMap((member) =>
    member.position === undefined ? [] : [{ member, at: member.position }],
  );
  return groupsOf(placed)
    .sort((a, b) => b.length - a.length)
    .map((group) => memberGroupOf(group, members));
}

function memberGroupOf(group: readonly Placed[], all: readonly MemberRecord[]): MemberGroup {
  const members = group.map(({ member }) => member).sort((a, b) => (a.name < b.name ? -1 : 1));
  const mean = (pick: (placed: Placed) => number): number =>
    group.reduce((sum, each) => sum + pick(each), 0) / group.length;
  const place: MemberGroup = {
    label: labelOf(members, all),
    members,
    at: [mean(({ at }) => at[0]), mean(({ at }) => at[1])],
  };
  const isHome = members.some(({ self }) => self);
  return isHome ? place : { ...place, rttMs: mean(({ member }) => member.rtt_ms ?? 0) };
}

/** Groups members that are near each other, directly or through a chain of nearby members. */
function groupsOf(placed: readonly Placed[]): Placed[][] {
  const steps = spanningTree(placed);
  const lengths = [NOISE_MS, ...steps.map(({ length }) => length).sort((a, b) => a - b)];
  const jump = lengths.findIndex(
    (length, index) => length >= APART_MS && length >= JUMP * Math.max(NOISE_MS, lengths[index - 1] ?? 0),
  );
  const limit = lengths[jump] ?? Number.POSITIVE_INFINITY;
  const groupAt: Placed[][] = [];
  const groups: Placed[][] = [];
  for (const { to, from, length } of steps) {
    const member = placed[to];
    if (member === undefined) continue;
    let group = length < limit ? groupAt[from] : undefined;
    if (group === undefined) {
      group = [];
      groups.push(group);
    }
    group.push(member);
    groupAt[to] = group;
  }
  return groups;
}

interface Step {
  readonly from: number;
  readonly to: number;
  readonly length: number;
}

/**
 * Computes the minimum spanning tree with Prim's algorithm. The first step has no predecessor. The numbers are kept in
 * separate arrays for speed, because thousands of members require millions of distance calculations.
 */
function spanningTree(placed: readonly Placed[]): Step[] {
  const xs = Float64Array.from(placed, ({ at }) => at[0]);
  const ys = Float64Array.from(placed, ({ at }) => at[1]);
  const lengths = new Float64Array(placed.length).fill(Number.POSITIVE_INFINITY);
  const origins = new Int32Array(placed.length);
  const open = Int32Array.from(placed, (_, index) => index);
  const steps: Step[] = [];
  for (let left = placed.length, place = 0; left > 0;) {
    const to = open[place] ?? 0;
    steps.push({
      from: origins[to] ?? 0,
      to,
      length: left === placed.length ? 0 : Math.sqrt(lengths[to] ?? 0),
    });
    left -= 1;
    open[place] = open[left] ?? 0;
    const x = xs[to] ?? 0;
    const y = ys[to] ?? 0;
    let min = Number.POSITIVE_INFINITY;
    for (let index = 0; index < left; index += 1) {
      const other = open[index] ?? 0;
      const dx = (xs[other] ?? 0) - x;
      const dy = (ys[other] ?? 0) - y;
      let length = lengths[other] ?? 0;
      if (dx * dx + dy * dy < length) {
        length = dx * dx + dy * dy;
        lengths[other] = length;
        origins[other] = to;
      }
      if (length >= min) continue;
      min = length;
      place = index;
    }
  }
  return steps;
}

/** Location tags take precedence over other tags. */
const LOCATION_TAGS = ['dc', 'datacenter', 'site', 'region', 'zone', 'az', 'location', 'rack'];
/** The values of the tags that checks set. Like a maintenance reason, they describe a state and not a place. */
const CHECK_RESULTS = ['passing', 'warning', 'failing'];

function labelOf(members: readonly MemberRecord[], all: readonly MemberRecord[]): string {
  if (members.length === all.length) return '';
  const share = (list: readonly MemberRecord[], key: string, value: string): number =>
    list.filter(({ tags }) => tags[key] === value).length / Math.max(1, list.length);
  const others = all.filter((member) => !members.includes(member));
  const keys = userTagsOf(members[0] ?? { tags: {} })
    .map(([key]) => key)
    .filter((key) => key !== MAINT_TAG);
  const rank = (key: string): number =>
    (LOCATION_TAGS.indexOf(key) + LOCATION_TAGS.length + 1) % (LOCATION_TAGS.length + 1);
  for (const key of keys.sort((a, b) => rank(a) - rank(b))) {
    const value = mostCommon(members.map(({ tags }) => tags[key]));
    if (!value || CHECK_RESULTS.includes(value)) continue;
    if (share(members, key, value) >= 0.8 && share(others, key, value) <= 0.1) return value;
  }
  const prefix = commonPrefix(members.map(({ name }) => name));
  const isOwn = prefix.length >= 2 && !others.some(({ name }) => name.startsWith(prefix));
  return isOwn ? prefix : '';
}

function mostCommon(values: readonly (string | undefined)[]): string | undefined {
  const counts = new Map<string, number>();
  for (const value of values) if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}

function commonPrefix([first = '', ...rest]: readonly string[]): string {
  let length = first.length;
  for (const name of rest) while (!name.startsWith(first.slice(0, length))) length -= 1;
  return first.slice(0, length).replace(/[-_.\d]+$/, '');
}
