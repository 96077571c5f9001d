import { print } from '../isolated.ts';

/** Collects one figure for each row and size, and shows how each row grows between the last two sizes. */
export class GrowthTable {
  readonly #title: string;
  readonly #sizes: readonly number[];
  readonly #rows = new Map<string, number[]>();

  constructor(title: string, sizes: readonly number[]) {
    this.#title = title;
    this.#sizes = sizes;
  }

  /** Call this method in the order of the sizes. */
  add(row: string, figure: number): void {
    this.#rows.set(row, [...(this.#rows.get(row) ?? []), figure]);
  }

  print(): void {
    print(`\n| ${this.#title} | ${this.#sizes.join(' | ')} | Growth (sizes: ${growthText(this.#sizes)}) |`);
    print(`|---|${'---:|'.repeat(this.#sizes.length + 1)}`);
    for (const [row, figures] of this.#rows) {
      const cells = figures.map((figure) => figure.toFixed(figure < 10 ? 2 : 0));
      print(`| ${row} | ${cells.join(' | ')} | ${growthText(figures)} |`);
    }
  }
}

function growthText(figures: readonly number[]): string {
  const [previous, last] = figures.slice(-2);
  return previous && last ? (last / previous).toFixed(1) : '-';
}
