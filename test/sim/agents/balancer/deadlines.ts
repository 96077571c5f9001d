import type { Millis } from '../../../../src/base/machine.ts';
import type { Stage } from '../stage.ts';
import { MAX_DELAY_MS, QUORUM_WINDOW_MS } from './policy.ts';
import type { Sight } from './sight.ts';

export const POLL_MS: Millis = 250;

/** The invariants that limit how long a list may be wrong. */
const RULES = {
  'live-listed': { limitMs: MAX_DELAY_MS, text: 'is healthy, but not listed' },
  'withdrawn-dropped': { limitMs: MAX_DELAY_MS, text: 'is withdrawn, but still listed' },
  'hold-ends': { limitMs: QUORUM_WINDOW_MS + MAX_DELAY_MS, text: 'is lost, but still listed' },
};

type Rule = keyof typeof RULES;

/** Measures for how long one agent has left each line of the list wrong. */
export class ListDeadlines {
  readonly #stage: Stage;
  readonly #wrongMs = new Map<Rule, ReadonlyMap<string, Millis>>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Call this method every `POLL_MS` while the agent is able to update the list. */
  poll(list: readonly string[], { healthy, isIsolated, isWithdrawn }: Sight): void {
    const missing = [...healthy].filter((line) => !list.includes(line));
    // `allow_empty` keeps every entry until there is a healthy server.
    const kept = healthy.size === 0 ? [] : list.filter((line) => !healthy.has(line));
    this.#measure('live-listed', missing, POLL_MS, list);
    this.#measure('withdrawn-dropped', kept.filter(isWithdrawn), POLL_MS, list);
    this.#measure('hold-ends', kept, isIsolated ? 0 : POLL_MS, list);
  }

  #measure(rule: Rule, lines: readonly string[], passedMs: Millis, list: readonly string[]): void {
    const { limitMs, text } = RULES[rule];
    const before = this.#wrongMs.get(rule);
    const wrongMs = new Map(lines.map((line) => [line, (before?.get(line) ?? 0) + passedMs]));
    this.#wrongMs.set(rule, wrongMs);
    for (const [line, ms] of wrongMs)
      if (ms > limitMs + POLL_MS)
        this.#stage.fail(rule, `${line} ${text} after ${ms} ms; the list is [${list}]`);
  }
}
