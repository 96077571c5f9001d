/** How long somebody waits for a processor here: a host that gets none for seconds is failed with good reason. */

const TICK_MS = 100;
/** Suspicion and its end take this long. */
const REMEMBERED_MS = 30_000;
/** Agents count on answers within half a second to a second. */
const STARVED_MS = 500;

export class Processor {
  #late: { readonly at: number; readonly ms: number }[] = [];
  #due = performance.now() + TICK_MS;
  /** The longest wait of all. */
  worstMs = 0;

  constructor() {
    setInterval(() => {
      const at = performance.now();
      const ms = at - this.#due;
      this.#due = at + TICK_MS;
      this.worstMs = Math.max(this.worstMs, ms);
      if (ms >= STARVED_MS) this.#late.push({ at, ms });
    }, TICK_MS).unref();
  }

  /** True when this process, and so agents beside it, waited too long a short while ago. */
  get wasMissing(): boolean {
    const from = performance.now() - REMEMBERED_MS;
    this.#late = this.#late.filter(({ at }) => at > from);
    return this.#late.length > 0;
  }
}
