import { FNV_OFFSET, hashName } from '../../base/name-hash.ts';

/** Rings on which all live members stand. With three, news crosses 1,000 members in about seven steps. */
export const RINGS = 3;
/** Gaps remembered of one ring; more than any transmit limit lets us fill. */
const MAX_GAPS = 16;

/** Added to a name's hash before it is mixed anew, so that each ring has an order of its own. */
const RING_STEP = 0x9e37_79b1;
const RING_SIZE = 2 ** 32;

/** Whoever lives: their names, and whether they pass news on at once. */
export type EachLive = (visit: (name: string, passesOn: boolean) => void) => void;

/** The way from us along one ring to the first member that passes news on at once. */
interface Arc {
  readonly own: number;
  /** That member, and how far it is; without one the arc is longer than any way. */
  end: string;
  length: number;
}

/**
 * Our successors on a few rings of all live members. Each ring orders the members by another fixed hash of their names,
 * alike at every node, so everybody is the successor of exactly one other on each ring. Agents of Serf pass news on only
 * when their clock ticks: to us they are gaps, and the successors go on behind them up to the first that does it at once.
 */
export class Rings {
  readonly #self: string;
  readonly #eachLive: EachLive;
  readonly #arcs: readonly Arc[];
  #successors: readonly string[] = [];
  #isStale = true;

  constructor(self: string, eachLive: EachLive) {
    this.#self = self;
    this.#eachLive = eachLive;
    this.#arcs = positionsOf(self).map((own) => ({ own, end: '', length: Number.POSITIVE_INFINITY }));
  }

  /**
   * A member has begun or ceased to live, or to pass news on at once. Most are far away, or one gap among many, which changes
   * nothing.
   */
  changed(name: string, passesOn: boolean): void {
    if (this.#isStale || name === this.#self) return;
    if (this.#successors.includes(name)) this.#isStale = true;
    else if (passesOn || this.#successors.length < MAX_GAPS) this.#isStale = this.#isBeforeAnEnd(name);
  }

  #isBeforeAnEnd(name: string): boolean {
    const places = positionsOf(name);
    return this.#arcs.some((arc, ring) => this.#isWithin(arc, name, places[ring]));
  }

  /**
   * The names of our successors, each once. Those who pass news on at once come first; the gaps before them follow, ring
   * by ring, so that the first so many hold as many different members as can be.
   */
  get successors(): readonly string[] {
    if (this.#isStale) this.#refresh();
    return this.#successors;
  }

  #refresh(): void {
    this.#isStale = false;
    for (const arc of this.#arcs) {
      arc.end = '';
      arc.length = Number.POSITIVE_INFINITY;
    }
    this.#eachLive((name, passesOn) => {
      if (passesOn && name !== this.#self) this.#shorten(name);
    });
    const gaps = this.#arcs.map((): string[] => []);
    this.#eachLive((name, passesOn) => {
      if (!passesOn && name !== this.#self) this.#gather(name, gaps);
    });
    const ends = this.#arcs.flatMap(({ end }) => (end === '' ? [] : end));
    this.#successors = [...new Set([...ends, ...gaps.flat()])];
  }

  #shorten(name: string): void {
    const places = positionsOf(name);
    for (const [ring, arc] of this.#arcs.entries()) {
      if (!this.#isWithin(arc, name, places[ring])) continue;
      arc.length = this.#distance(arc, name, places[ring]);
      arc.end = name;
    }
  }

  #gather(name: string, gaps: readonly string[][]): void {
    const places = positionsOf(name);
    for (const [ring, arc] of this.#arcs.entries()) {
      const found = gaps[ring];
      if (found === undefined || found.length >= MAX_GAPS) continue;
      if (this.#isWithin(arc, name, places[ring])) found.push(name);
    }
  }

  /** True for a member before the end of an arc. Where two stand at one place, their names decide. */
  #isWithin(arc: Arc, name: string, place = 0): boolean {
    const far = this.#distance(arc, name, place);
    return far < arc.length || (far === arc.length && name < arc.end);
  }

  /** How far a member is from us, forwards. */
  #distance({ own }: Arc, name: string, place = 0): number {
    return place === own && name < this.#self ? RING_SIZE : (place - own) >>> 0;
  }
}

/** Where a name stands on each ring, 0 to 2³² − 1: its hash, mixed with another number for each. */
export function positionsOf(name: string): readonly number[] {
  const hash = hashName(name, FNV_OFFSET);
  return Array.from({ length: RINGS }, (_, ring) => mix(hash + ring * RING_STEP));
}

/** How far along the first ring a name stands, from 0 to just below 1. */
export function phaseOf(name: string): number {
  return (positionsOf(name)[0] ?? 0) / RING_SIZE;
}

/** The finish of MurmurHash3 (public domain). */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2_ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
