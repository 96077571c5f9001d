import { type Template, type Token, TypeGuards, Value } from 'liquidjs';
import type { Steps } from '../../../system/time-slices.ts';
import { evaluate } from './evaluate.ts';

/** Limits the time that `bodyNames` takes without a pause. */
const MAX_BODY_PARTS = 2_000;

export interface NameUse {
  readonly name: string;
  /** The first use of the variable. */
  readonly token: Token;
  /** For each use, the property that follows the variable's name. Undefined if the variable is used as a whole. */
  readonly properties: (Token | undefined)[];
  /** The uses with several literal properties, such as `app.version` for `settings.app.version`. */
  readonly paths: string[];
}

/**
 * Finds the variables that must be passed to the template, in the order of their first use. Such a variable is not
 * assigned anywhere in the template, and is not set by an enclosing loop. The analysis in liquidjs is too slow for this
 * task, because liquidjs rescans the template from the start to find the line of each variable.
 * @param inspect receives each expression on the way
 */
export function* findFreeNames(
  templates: readonly Template[],
  inspect?: (value: Value) => void,
): Steps<readonly NameUse[]> {
  const known = new Set<string>();
  const firstUses = new Map<string, NameUse>();
  /** For each loop variable, the number of enclosing loops that set the variable. */
  const inScope = new Map<string, number>();
  const enter = (names: readonly string[], change: number): void => {
    for (const name of names) inScope.set(name, (inScope.get(name) ?? 0) + change);
  };
  // Each `yield` hands a generator to `evaluate`, so deep nesting does not use the call stack.
  function* visit(template: Template): Generator<unknown, void, Template[]> {
    for (const argument of template.arguments?.() ?? []) yield read(argument);
    for (const { content } of template.localScope?.() ?? []) known.add(content);
    if (template.children === undefined) return;
    const names = [...(template.blockScope?.() ?? [])];
    enter(names, 1);
    for (const child of yield template.children(false, true)) yield visit(child);
    enter(names, -1);
  }
  function* read(value: unknown): Generator<unknown, void> {
    if (value instanceof Value) inspect?.(value);
    const use = nameUse(value);
    if (use !== undefined && !inScope.get(use.name)) {
      const first = firstUses.get(use.name);
      if (first === undefined) firstUses.set(use.name, use);
      else {
        first.properties.push(...use.properties);
        first.paths.push(...use.paths);
      }
    }
    for (const part of partsOf(value)) yield read(part);
  }
  function* visitAll(): Generator<unknown, void> {
    for (const template of templates) yield visit(template);
  }
  yield* evaluate(visitAll());
  return [...firstUses.values()].filter(({ name }) => !known.has(name));
}

/** The names that a part of a template uses. */
export interface BodyNames {
  readonly read: ReadonlySet<string>;
  readonly assigned: ReadonlySet<string>;
  readonly filters: ReadonlySet<string>;
}

/**
 * Returns undefined if the templates have a refused tag, compute a variable's name as in `{{ [key] }}`, or have more than
 * `MAX_BODY_PARTS` parts.
 */
export function* bodyNames(
  templates: readonly Template[],
  isRefused: (template: Template) => boolean,
): Steps<BodyNames | undefined> {
  const tags = [...templates];
  for (const tag of tags) {
    if (isRefused(tag) || tags.length > MAX_BODY_PARTS) return undefined;
    const children = tag.children && (yield* evaluate(tag.children(false, true)));
    for (const child of (children ?? []) as Template[]) tags.push(child);
  }
  const assigned = tags.flatMap((tag) => [...(tag.localScope?.() ?? [])]).map(({ content }) => content);
  const used = namesIn(tags.flatMap((tag) => [...(tag.arguments?.() ?? [])]));
  return used && { ...used, assigned: new Set(assigned) };
}

function namesIn(expressions: readonly unknown[]): Omit<BodyNames, 'assigned'> | undefined {
  const read = new Set<string>();
  const filters = new Set<string>();
  const values = [...expressions];
  for (const value of values) {
    const use = nameUse(value);
    const isComputed = !use && TypeGuards.isPropertyAccessToken(value) && value.variable === undefined;
    if (isComputed || values.length > MAX_BODY_PARTS) return undefined;
    if (use !== undefined) read.add(use.name);
    if (value instanceof Value) for (const { name } of value.filters) filters.add(name);
    for (const part of partsOf(value)) values.push(part);
  }
  return { read, filters };
}

/** Returns the text of a name or a string literal. Returns undefined for any other token. */
function literalOf(token: Token | undefined): string | undefined {
  return TypeGuards.isWordToken(token) || TypeGuards.isQuotedToken(token) ? token.content : undefined;
}

/**
 * Returns the keys that a template reads from a variable, or undefined if the template may read any key. The forms
 * `x.key`, `x["key"]` and `x[vars.name]` each read one key.
 */
export function keysRead({ properties }: NameUse, vars: ReadonlyMap<string, string>): string[] | undefined {
  const keys = new Set<string>();
  for (const property of properties) {
    const path = TypeGuards.isPropertyAccessToken(property) ? property.props.map(literalOf) : [];
    const variable = path.length === 2 && path[0] === 'vars' ? path[1] : undefined;
    const key = variable === undefined ? literalOf(property) : (vars.get(variable) ?? '');
    if (key === undefined) return undefined;
    if (key !== '') keys.add(key);
  }
  return [...keys];
}

function nameUse(value: unknown): NameUse | undefined {
  if (!TypeGuards.isPropertyAccessToken(value) || value.variable !== undefined) return undefined;
  const [root, property] = value.props;
  const name = literalOf(root);
  const path = value.props.slice(1).map(literalOf);
  const paths =
    path.length > 1 && !path.includes(undefined) && TypeGuards.isWordToken(property) ? [path.join('.')] : [];
  return name === undefined ? undefined : { name, token: value, properties: [property], paths };
}

/**
 * Returns the expressions that are directly nested in an expression. A named filter argument is a pair of a name and a
 * value.
 */
function partsOf(value: unknown): readonly unknown[] {
  if (value instanceof Value) return [value.initial.postfix, ...value.filters.map(({ args }) => args)];
  if (Array.isArray(value)) return value;
  if (TypeGuards.isRangeToken(value)) return [value.lhs, value.rhs];
  if (!TypeGuards.isPropertyAccessToken(value)) return [];
  return [value.variable, ...value.props].filter((part) => part && !TypeGuards.isWordToken(part));
}
