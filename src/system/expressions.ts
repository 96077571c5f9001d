import { RE2JS } from 're2js';
import { CodedError, messageOf } from '../base/errors.ts';
import { costlyClasses, MAX_COSTLY_CLASSES } from '../base/expression-cost.ts';
import { cpuMs } from './cpu-time.ts';

/**
 * The maximum length of a regular expression. The limit bounds compile time and memory use. An expression of this
 * length can still list several hundred names.
 */
const MAX_LENGTH = 8192;

/** The CPU time budget for all matching in one request. Matching blocks the event loop. */
const MAX_CPU_MS = 500;

export type Matcher = (value: string) => boolean;

/**
 * The regular expressions of one request. The limits apply to all of these expressions together, because a request may
 * contain thousands of expressions.
 */
export class Expressions {
  #length = 0;
  #costly = 0;
  #spentMs = 0;

  /** Like `matching`, but returns undefined for an empty expression, which matches everything. */
  optional(text: string): Matcher | undefined {
    return text === '' ? undefined : this.matching(text);
  }

  /** Returns a matcher that caches its results, because a request often tests the same names and tags many times. */
  matching(text: string): Matcher {
    const expression = this.#timed(text, () => this.#anchored(text));
    const answers = new Map<string, boolean>();
    return (value) => {
      const known = answers.get(value);
      if (known !== undefined) return known;
      const fits = this.#timed(text, () => expression.test(value));
      answers.set(value, fits);
      return fits;
    };
  }

  /**
   * Compiles the expression between `^` and `$`. As in Serf, the expression is not wrapped in a group, so `a|b` means
   * "starts with a" or "ends with b" (agent.md 3.2).
   */
  #anchored(text: string): RE2JS {
    this.#length += text.length;
    if (this.#length > MAX_LENGTH) {
      throw refusal(`Filter of ${this.#length} characters; use at most ${MAX_LENGTH}`);
    }
    this.#costly += costlyClasses(text);
    if (this.#costly > MAX_COSTLY_CLASSES) {
      throw refusal(`Filter with more than ${MAX_COSTLY_CLASSES} Unicode classes or ranges; use fewer`);
    }
    try {
      return RE2JS.compile(`^${text}$`);
    } catch (error) {
      throw refusal(`Failed to compile filter '${text}': ${messageOf(error)}`);
    }
  }

  #timed<T>(text: string, work: () => T): T {
    if (this.#spentMs > MAX_CPU_MS)
      throw refusal(`Filter '${text}' takes too long to evaluate; use a simpler filter`);
    const began = cpuMs();
    try {
      return work();
    } finally {
      this.#spentMs += cpuMs() - began;
    }
  }
}

/** Compiles filters of the form `key=regexp`. As in `reeve members`, a missing tag has an empty value. */
export function tagTests(
  filters: readonly string[],
  problem: (text: string) => Error,
): ((member: { readonly tags: ReadonlyMap<string, string> }) => boolean)[] {
  const expressions = new Expressions();
  return filters.map((word) => {
    const equals = word.indexOf('=');
    if (equals < 1) throw problem(`Invalid tag filter '${word}'; use the form key=regexp`);
    const fits = expressions.matching(word.slice(equals + 1));
    return (member) => fits(member.tags.get(word.slice(0, equals)) ?? '');
  });
}

function refusal(text: string): CodedError {
  return new CodedError('ERR_RPC_REFUSED', text);
}
