// Tags, settings and variables are strings, and Liquid never treats a string as equal to a number. This module makes
// every comparison in a template treat a numeric string as its number.

import { CaseTag, defaultOperators, type Liquid, type Template, Tokenizer, TypeGuards } from 'liquidjs';
import { compareText } from '../../../base/text.ts';

const INTEGER = /^[+-]?\d+$/;

/** Liquid's filters that compare a property with their second argument. */
const MATCHING_FILTERS = ['where', 'reject', 'find', 'find_index', 'has'];

type Operator = (left: unknown, right: unknown) => unknown;

function isInteger(value: unknown): value is string {
  return typeof value === 'string' && INTEGER.test(value);
}

/** Converts a numeric string that is compared with a number. A decimal must be written alike, because it may be a version. */
function operand(value: unknown, other: unknown): unknown {
  if (typeof other !== 'number') return value;
  return isInteger(value) || value === String(other) ? Number(value) : value;
}

function equality(name: string): Operator {
  const compare = defaultOperators[name] as Operator;
  return (left, right) => compare(operand(left, right), operand(right, left));
}

/** Liquid already orders a string and a number numerically, but two strings as text. */
function ordering(name: string): Operator {
  const compare = defaultOperators[name] as Operator;
  return (left, right) =>
    isInteger(left) && isInteger(right) ? compare(BigInt(left), BigInt(right)) : compare(left, right);
}

export const OPERATORS = {
  ...defaultOperators,
  ...Object.fromEntries(['==', '!='].map((name) => [name, equality(name)])),
  ...Object.fromEntries(['<', '<=', '>', '>='].map((name) => [name, ordering(name)])),
} as typeof defaultOperators;

/** Returns the order for these values of a tag, which is numeric if all are integers. The empty value comes first. */
export function orderOf(values: readonly string[]): (a: string, b: string) => number {
  if (!values.every((value) => value === '' || isInteger(value))) return compareText;
  return (a, b) => (a === '' || b === '' ? compareText(a, b) : Number(BigInt(a) - BigInt(b)));
}

/** Makes `when 10` also match the string "10". The `case` tag does not use the operators. */
export function withNumericBranches<T extends Template>(template: T): T {
  for (const { values } of template instanceof CaseTag ? template.branches : []) {
    for (const number of values.filter(TypeGuards.isNumberToken))
      values.push(new Tokenizer(`"${number.getText()}"`).readValueOrThrow());
  }
  return template;
}

/** Makes `where: "tags.priority", 10` also match the string "10". These filters do not use the operators. */
export function registerNumericFilters(engine: Liquid): void {
  for (const name of MATCHING_FILTERS) {
    const filter = engine.filters[name] as (...args: unknown[]) => unknown;
    engine.registerFilter(name, function (list: unknown, property: unknown, wanted: unknown) {
      return filter.call(this, list, property, typeof wanted === 'number' ? comparable(wanted) : wanted);
    });
  }
}

/** Liquid lets an object compare itself only if it has all five methods. The filters call only `equals`. */
function comparable(number: number): object {
  const never = (): boolean => false;
  const equals = (value: unknown): boolean => operand(value, number) === number;
  return { equals, gt: never, geq: never, lt: never, leq: never };
}
