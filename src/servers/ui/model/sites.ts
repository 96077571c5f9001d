import type { MemberRecord } from '../../../api/health.ts';
import { type MemberGroup, memberGroupsOf } from './member-groups.ts';

/** A site, drawn as a disc of dots. */
export interface Site extends MemberGroup {
  readonly x: number;
  readonly y: number;
  readonly radius: number;
  /** The label, shortened to fit the map. */
  readonly caption: string;
}

export interface Dot {
  readonly member: MemberRecord;
  readonly x: number;
  readonly y: number;
}

export interface Chart {
  /** The part of the available height that the chart uses. */
  readonly height: number;
  readonly sites: readonly Site[];
  readonly dots: readonly Dot[];
  readonly radius: number;
  /** The number of members whose network coordinate is not known yet. */
  readonly unplaced: number;
}

const LABEL_HEIGHT = 32;
const LABEL_HALF_WIDTH = 38;
const LABEL_CHARACTER_WIDTH = 7.5;
const MAX_CAPTION_LENGTH = 15;
const EDGE = 5;

const MIN_RADIUS = 0.8;
/** The maximum radius of a member's dot, in pixels. */
const MAX_RADIUS = 7;

/** Lays out members on a map. Distances between sites reflect round-trip times; dots within a site do not overlap. */
export function chartOf(members: readonly MemberRecord[], width: number, height: number): Chart {
  const places = memberGroupsOf(members);
  const count = places.reduce((sum, place) => sum + place.members.length, 0);
  const unplaced = members.length - count;
  if (count === 0) return { sites: [], dots: [], radius: MAX_RADIUS, height: 0, unplaced };
  // The dots cover at most a fifth of the map.
  let radius = Math.min(MAX_RADIUS, Math.sqrt((width * height) / count / 5 / Math.PI));
  let discs = spread(places, radius, width, height);
  while (discs.isTight && radius > MIN_RADIUS) {
    radius *= 0.92;
    discs = spread(places, radius, width, height);
  }
  const top = Math.min(...discs.list.map((disc) => disc.y - disc.radius)) - EDGE;
  const bottom = Math.max(...discs.list.map((disc) => disc.y + disc.radius)) + LABEL_HEIGHT;
  const sites = places.map((place, index) => {
    const { x = 0, y = 0, radius: size = 0 } = discs.list[index] ?? {};
    return { ...place, caption: captionOf(place), x, y: y - top, radius: size };
  });
  const dots = sites.flatMap((site) => dotsOf(site, radius));
  return { sites, dots, radius, height: Math.ceil(bottom - top), unplaced };
}

/** Omits the middle of a long label, because labels often differ only at the start or at the end. */
function captionOf({ label }: MemberGroup): string {
  const characters = [...label];
  if (characters.length <= MAX_CAPTION_LENGTH) return label;
  const kept = (MAX_CAPTION_LENGTH - 1) / 2;
  return [...characters.slice(0, kept), '…', ...characters.slice(-kept)].join('');
}

interface Disc {
  x: number;
  y: number;
  readonly halfWidth: number;
  readonly radius: number;
}

/** Fits the sites into the map and pushes them apart. `isTight` is true if some sites still overlap. */
function spread(
  places: readonly MemberGroup[],
  dot: number,
  width: number,
  height: number,
): { list: readonly Disc[]; isTight: boolean } {
  const sizes = places.map(({ members }) => dot * SEED * Math.sqrt(members.length) + dot);
  const [largest = 0] = sizes;
  const labels = places.map((place) =>
    Math.max(LABEL_HALF_WIDTH, (captionOf(place).length * LABEL_CHARACTER_WIDTH) / 2),
  );
  const [left, right] = boundsOf(places.map(({ at }) => at[0]));
  const [top, bottom] = boundsOf(places.map(({ at }) => at[1]));
  const scale = Math.min(
    Math.max(1, width - 2 * Math.max(largest, ...labels)) / Math.max(1e-6, right - left),
    Math.max(1, height - 2 * largest - LABEL_HEIGHT) / Math.max(1e-6, bottom - top),
  );
  const list = places.map(({ at: [x, y] }, index) => ({
    x: width / 2 + (x - (left + right) / 2) * scale,
    y: (height - LABEL_HEIGHT) / 2 + (y - (top + bottom) / 2) * scale,
    halfWidth: Math.max((sizes[index] ?? 0) + EDGE, labels[index] ?? 0),
    radius: sizes[index] ?? 0,
  }));
  for (let round = 0; round < 80; round += 1) {
    if (!pushApart(list)) return { list, isTight: false };
    for (const disc of list) {
      disc.x = within(disc.x, disc.halfWidth, width - disc.halfWidth);
      disc.y = within(disc.y, disc.radius + EDGE, height - disc.radius - LABEL_HEIGHT);
    }
  }
  return { list, isTight: true };
}

function boundsOf(values: readonly number[]): [number, number] {
  return [Math.min(...values), Math.max(...values)];
}

function within(value: number, min: number, max: number): number {
  return min > max ? (min + max) / 2 : Math.min(max, Math.max(min, value));
}

/** Moves overlapping discs apart by one step. Returns false if no discs overlap. */
function pushApart(discs: readonly Disc[]): boolean {
  let moved = false;
  for (const [index, a] of discs.entries()) {
    for (const b of discs.slice(index + 1)) {
      const overlapX = a.halfWidth + b.halfWidth - Math.abs(a.x - b.x);
      const overlapY = a.radius + b.radius + LABEL_HEIGHT - Math.abs(a.y - b.y);
      // Ignore negligible overlaps.
      if (overlapX <= 0.1 || overlapY <= 0.1) continue;
      moved = true;
      const axis = overlapX < overlapY ? 'x' : 'y';
      const half = ((a[axis] <= b[axis] ? 1 : -1) * Math.min(overlapX, overlapY)) / 2;
      a[axis] -= half;
      b[axis] += half;
    }
  }
  return moved;
}

/**
 * The dots of a site are placed on a spiral. This is the spiral's spacing, as a multiple of the dot radius. The spacing
 * keeps the dots from overlapping.
 */
const SEED = 1.62;
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

/** Places a site's dots. Each dot keeps its position as long as the site has the same members. */
function dotsOf({ members, x, y }: Site, radius: number): Dot[] {
  return members.map((member, index) => {
    const away = radius * SEED * Math.sqrt(index + (members.length > 1 ? 0.5 : 0));
    const angle = index * GOLDEN_ANGLE;
    return { member, x: x + away * Math.cos(angle), y: y + away * Math.sin(angle) };
  });
}
