/** Draws places of round-trip space on a plane, as flat as they lie: distances stay about what they are. */

/** Turns of the axes for each drawing: enough to follow the places, and few enough that a picture does not jump. */
const ITERATIONS = 8;

/** Shorter than any distance that was measured. */
const NOTHING = 1e-12;

type Axis = readonly number[];

/** A plane that turns slowly, so that one drawing looks like the one before. */
export class Plane {
  #axes: readonly [Axis, Axis] = [[], []];

  /** Where each place is on the plane, the middle of all at 0, 0; places have equally many dimensions. */
  draw(places: readonly (readonly number[])[]): readonly (readonly [x: number, y: number])[] {
    const [first] = places;
    if (first === undefined) return [];
    const middle = first.map((_, i) => places.reduce((sum, place) => sum + at(place, i), 0) / places.length);
    const centred = places.map((place) => middle.map((value, i) => at(place, i) - value));
    this.#rotateAxes(centred, first.length);
    const [x, y] = this.#axes;
    return centred.map((place) => [dot(place, x), dot(place, y)]);
  }

  /** Towards the two directions in which the places lie furthest apart (orthogonal iteration). */
  #rotateAxes(places: readonly Axis[], dimensions: number): void {
    const spread = Array.from({ length: dimensions }, (_row, i) =>
      Array.from({ length: dimensions }, (_column, j) =>
        places.reduce((sum, place) => sum + at(place, i) * at(place, j), 0),
      ),
    );
    const stretch = (axis: Axis): Axis => spread.map((row) => dot(row, axis));
    let [x, y] = this.#axes;
    if (x.length !== dimensions) [x, y] = [slanted(dimensions, 1), slanted(dimensions, -1)];
    for (let turn = 0; turn < ITERATIONS; turn += 1) {
      x = straight(stretch(x), x);
      const next = stretch(y);
      const shared = dot(next, x);
      y = straight(
        next.map((value, i) => value - shared * at(x, i)),
        across(y, x),
      );
    }
    this.#axes = [x, y];
  }
}

const at = (values: Axis, index: number): number => values[index] ?? 0;

function dot(a: Axis, b: Axis): number {
  let sum = 0;
  for (let i = 0; i < a.length; i += 1) sum += at(a, i) * at(b, i);
  return sum;
}

/** An axis that is square to none of the space's own. */
function slanted(dimensions: number, sign: 1 | -1): Axis {
  return Array.from({ length: dimensions }, (_, i) => (1 + i / dimensions) * (i % 2 === 0 ? 1 : sign));
}

/** Normalises `axis` to length 1, or returns `otherwise` if the coordinates give no direction. */
function straight(axis: Axis, otherwise: Axis): Axis {
  const length = Math.sqrt(dot(axis, axis));
  return length > NOTHING * NOTHING ? axis.map((value) => value / length) : otherwise;
}

/** What of `axis` is square to `other`. */
function across(axis: Axis, other: Axis): Axis {
  const shared = dot(axis, other);
  return straight(
    axis.map((value, i) => value - shared * at(other, i)),
    axis,
  );
}
