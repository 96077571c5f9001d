// Projects network coordinates onto a plane, approximately preserving their distances.

/**
 * The number of times that each call to `draw` adjusts the axes. The number is small so that the picture changes
 * gradually.
 */
const ITERATIONS = 8;

/** Vectors shorter than this are treated as having zero length. */
const NOTHING = 1e-12;

type Axis = readonly number[];

/** A projection plane that rotates slowly, so that consecutive drawings look alike. */
export class Plane {
  #axes: readonly [Axis, Axis] = [[], []];

  /**
   * Projects points onto the plane and centres the points at (0, 0). All points must have the same number of
   * dimensions.
   */
  draw(places: readonly (readonly number[])[]): readonly (readonly [x: number, y: number])[] {
    const [first] = places;
    if (first === undefined) return [];
    const middle = first.map((_, i) => places.reduce((sum, place) => sum + at(place, i), 0) / places.length);
    const centred = places.map((place) => middle.map((value, i) => at(place, i) - value));
    this.#rotateAxes(centred, first.length);
    const [x, y] = this.#axes;
    return centred.map((place) => [dot(place, x), dot(place, y)]);
  }

  /** Rotates the axes towards the two directions of greatest spread (orthogonal iteration). */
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

/** Returns an initial axis that is not perpendicular to any coordinate axis. */
function slanted(dimensions: number, sign: 1 | -1): Axis {
  return Array.from({ length: dimensions }, (_, i) => (1 + i / dimensions) * (i % 2 === 0 ? 1 : sign));
}

/** Normalises `axis` to length 1. Returns `otherwise` if `axis` is too short to have a direction. */
function straight(axis: Axis, otherwise: Axis): Axis {
  const length = Math.sqrt(dot(axis, axis));
  return length > NOTHING * NOTHING ? axis.map((value) => value / length) : otherwise;
}

/** Returns the normalised component of `axis` that is perpendicular to `other`. */
function across(axis: Axis, other: Axis): Axis {
  const shared = dot(axis, other);
  return straight(
    axis.map((value, i) => value - shared * at(other, i)),
    axis,
  );
}
