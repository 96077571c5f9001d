import { Context, evalToken, Tokenizer } from 'liquidjs';
import type { Millis } from '../../../base/machine.ts';
import { cpuMs } from '../../../system/cpu-time.ts';
import type { Steps } from '../../../system/time-slices.ts';

/** How many times generators are resumed before the clock is read again. Reading the clock is relatively slow. */
const RESUMES_PER_STEP = 512;

/**
 * Runs a liquidjs generator in steps that can be paused. If the generator yields a value, the generator is
 * resumed with that value. If the generator yields a nested generator, the outer generator is resumed with
 * the nested generator's result.
 * @param maxCpuMs the time limit. Only CPU time counts, so that pauses and a busy host do not make a template fail.
 */
export function* evaluate(root: Iterator<unknown>, maxCpuMs: Millis = Infinity): Steps<unknown> {
  const stack = new GeneratorStack(root);
  let spentMs = 0;
  for (;;) {
    const began = cpuMs();
    for (let count = 0; count < RESUMES_PER_STEP; count += 1) {
      if (!stack.resume()) return stack.result();
    }
    spentMs += cpuMs() - began;
    if (spentMs > maxCpuMs) {
      throw new Error(`template render limit exceeded: more than ${Math.round(maxCpuMs)} ms of CPU time`);
    }
    yield;
  }
}

/** The generators that are in progress. Each waits for the result of the next, as in a call stack. */
class GeneratorStack {
  readonly #generators: Iterator<unknown>[];
  /** The value or the error with which the innermost generator is resumed next. */
  #value: unknown;
  #isThrown = false;

  constructor(root: Iterator<unknown>) {
    this.#generators = [root];
  }

  /** Resumes the innermost generator once. Returns false if no generator is left. */
  resume(): boolean {
    const current = this.#generators.at(-1);
    if (current === undefined) return false;
    try {
      if (!this.#isThrown && Object.getPrototypeOf(current) === RANGE) checkBound(this.#value);
      const result = this.#isThrown ? (current as Generator).throw(this.#value) : current.next(this.#value);
      this.#isThrown = false;
      this.#value = result.value;
      if (result.done === true) this.#generators.pop();
      if (isGenerator(this.#value)) {
        this.#generators.push(this.#value);
        this.#value = undefined;
      }
    } catch (error) {
      this.#generators.pop();
      this.#isThrown = true;
      this.#value = error;
    }
    return true;
  }

  /** Returns the result of the finished root generator, or throws its error. */
  result(): unknown {
    if (this.#isThrown) throw this.#value;
    return this.#value;
  }
}

/** The prototype of the generator that builds `(first..last)`. It is resumed with each bound. */
const RANGE: object = Object.getPrototypeOf(
  evalToken(new Tokenizer('(1..1)').readValue(), new Context()).next().value,
);

/** Beyond 2^53, adding 1 changes nothing, so liquidjs would extend even a short range until the heap is exhausted. */
function checkBound(bound: unknown): void {
  if (Math.abs(Number(bound)) > Number.MAX_SAFE_INTEGER)
    throw new Error(
      `a range's bounds must be between -${Number.MAX_SAFE_INTEGER} and ${Number.MAX_SAFE_INTEGER}`,
    );
}

const GENERATOR: object = Object.getPrototypeOf(evaluate.prototype);

function isGenerator(value: unknown): value is Generator {
  return typeof value === 'object' && value !== null && Object.prototype.isPrototypeOf.call(GENERATOR, value);
}
