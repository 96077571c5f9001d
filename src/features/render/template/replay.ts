// Makes a loop over the members cost little for the members that have not changed. A loop's body is a function of the
// variables that it names, so a pass with the same inputs as in the last render repeats that pass's result.

import { type Context, CycleTag, ForTag, type Liquid, type Template } from 'liquidjs';
import type { Steps } from '../../../system/time-slices.ts';
import { evaluate } from './evaluate.ts';
import { type BodyNames, bodyNames } from './names.ts';

/** Each replayed loop keeps one result per member. */
const MAX_REPLAYED_LOOPS = 16;
/** A list among the inputs is compared in every pass. */
const MAX_COMPARED_ITEMS = 256;
/**
 * A longer string may be one that the loop extends in every pass. Its versions share their memory only until they are
 * compared, which copies each of them.
 */
const MAX_COMPARED_LENGTH = 1_024;

/** Stands for a variable that the template has not assigned yet. Unlike nil, it does not hide a value of the same name. */
const UNASSIGNED = Symbol('unassigned');

type Variables = Record<string, unknown>;

/** One pass through a loop's body. */
interface Pass {
  /** The values of the variables that the body reads, when the loop started. */
  readonly constants: readonly unknown[];
  /** The values of the variables that the body may assign, before and after the pass. */
  readonly before: readonly unknown[];
  readonly after: readonly unknown[];
  readonly text: string;
  readonly breaks: boolean;
  /** The share of the render's memory limit that the pass has used. */
  readonly memory: number;
}

/** One run of a loop. */
interface Run {
  readonly constants: readonly unknown[];
  readonly isReplayable: boolean;
  /** The constants of an earlier run that were found to be the same. */
  same?: readonly unknown[];
}

/** Lets the loops of a parsed template replay their passes, unless a body has effects that a replay would omit. */
export function* replayLoops(engine: Liquid, templates: readonly Template[]): Steps<void> {
  const loops: ForTag[] = [];
  function* visit(template: Template): Generator<unknown, void, Template[]> {
    if (template instanceof ForTag) loops.push(template);
    if (template.children === undefined) return;
    for (const child of yield template.children(false, true)) yield visit(child);
  }
  function* visitAll(): Generator<unknown, void> {
    for (const template of templates) yield visit(template);
  }
  yield* evaluate(visitAll());
  // `offset: continue` reads the position at which another loop has stopped.
  const mayContinue = loops.some(({ hash }) => Object.values(hash.hash).some(Boolean));
  const keepsState = (tag: Template): boolean =>
    tag instanceof CycleTag || (mayContinue && tag instanceof ForTag);
  const replayable = new Map<ForTag, BodyNames>();
  for (const loop of loops.slice(0, MAX_REPLAYED_LOOPS)) {
    const names = yield* bodyNames(loop.templates, keepsState);
    // `only_active` records its decisions.
    if (names !== undefined && !names.filters.has('only_active')) replayable.set(loop, names);
  }
  for (const [loop, names] of replayable) loop.templates = [new ReplayedBody(engine, loop, names)];
}

class ReplayedBody implements Template {
  readonly token: Template['token'];
  readonly #engine: Liquid;
  readonly #body: Template[];
  readonly #variable: string;
  readonly #read: readonly string[];
  readonly #assigned: readonly string[];
  /** The last pass for each item. */
  readonly #passes = new WeakMap<object, Pass>();
  /** By the scope that the loop creates for a run. */
  readonly #runs = new WeakMap<object, Run>();

  constructor(engine: Liquid, loop: ForTag, { read, assigned }: BodyNames) {
    this.token = loop.token;
    this.#engine = engine;
    this.#body = loop.templates;
    this.#variable = loop.variable;
    this.#read = [...read].filter((name) => name !== loop.variable);
    this.#assigned = [...assigned];
  }

  render(context: Context): unknown {
    const scope = context.pop() as Variables;
    context.push(scope);
    const item = scope[this.#variable];
    const run = this.#runs.get(scope) ?? this.#start(context, scope);
    const before = this.#assignedIn(context);
    if (!run.isReplayable || !isTemplateValue(item) || !before.every(isComparable))
      return this.#plain(context);
    const pass = this.#passes.get(item);
    if (pass === undefined || !hasConstants(run, pass.constants) || !isSameValue(pass.before, before))
      return this.#record(context, item, run, before);
    return this.#replay(context, pass);
  }

  #start(context: Context, scope: Variables): Run {
    const variables = context.getAll() as Variables;
    const constants = this.#read.map((name) => variables[name]);
    const run = { constants, isReplayable: constants.every(isComparable) };
    this.#runs.set(scope, run);
    return run;
  }

  #assignedIn(context: Context): readonly unknown[] {
    const variables = context.bottom() as Variables;
    return this.#assigned.map((name) => (name in variables ? variables[name] : UNASSIGNED));
  }

  #plain(context: Context): Iterator<unknown> {
    return this.#engine.renderer.renderTemplates(this.#body, context);
  }

  *#record(
    context: Context,
    item: object,
    { constants }: Run,
    before: readonly unknown[],
  ): Generator<unknown, string, string> {
    const usedBefore = memoryUsed(context);
    const text = yield this.#plain(context);
    const after = this.#assignedIn(context);
    const memory = memoryUsed(context) - usedBefore;
    this.#passes.set(item, { constants, before, after, text, breaks: context.breakCalled, memory });
    return text;
  }

  #replay(context: Context, { after, text, breaks, memory }: Pass): string {
    const variables = context.bottom() as Variables;
    this.#assigned.forEach((name, index) => {
      if (after[index] !== UNASSIGNED) variables[name] = after[index];
    });
    // Otherwise a template could outgrow the limit unnoticed, and fail only after the next restart.
    context.memoryLimit.use(memory);
    context.breakCalled = breaks;
    return text;
  }
}

const memoryCounts = new WeakMap<Context['memoryLimit'], { used: number }>();

/** The memory that a render has used since the first call. The library counts it, but does not report the count. */
function memoryUsed({ memoryLimit }: Context): number {
  const known = memoryCounts.get(memoryLimit);
  if (known !== undefined) return known.used;
  const count = { used: 0 };
  const use = memoryLimit.use.bind(memoryLimit);
  memoryLimit.use = (amount) => {
    use(amount);
    if (amount > 0) count.used += Number(amount);
  };
  memoryCounts.set(memoryLimit, count);
  return 0;
}

function hasConstants(run: Run, constants: readonly unknown[]): boolean {
  if (constants !== run.same && !isSameValue(constants, run.constants)) return false;
  run.same = constants;
  return true;
}

/** True for the objects of `templateValues`, which never change. The library's own objects, such as `forloop`, do. */
function isTemplateValue(value: unknown): value is object {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === null;
}

function isComparableItem(value: unknown): boolean {
  if (typeof value === 'string') return value.length <= MAX_COMPARED_LENGTH;
  return typeof value !== 'object' || value === null || isTemplateValue(value);
}

function isComparable(value: unknown): boolean {
  if (!Array.isArray(value)) return isComparableItem(value);
  return value.length <= MAX_COMPARED_ITEMS && value.every(isComparableItem);
}

function isSameValue(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
  return a.every((item, index) => isSameValue(item, b[index]));
}
